/* A view as JSON, for the HTTP port. Any thread. */
#ifndef TORC_NODE_ADMIN_VIEW_JSON_H
#define TORC_NODE_ADMIN_VIEW_JSON_H

#include "ring/membership/set_aside.h"
#include "ring/view/view.h"

/* Appends the body of /view. Out of memory shows in out->failed. */
void view_json_write(const struct view *view, struct set_aside_policy policy, struct buf *out);

#endif
