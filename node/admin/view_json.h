/* A view as JSON, for the HTTP port. Any thread. */
#ifndef TORC_NODE_ADMIN_VIEW_JSON_H
#define TORC_NODE_ADMIN_VIEW_JSON_H

#include "ring/view.h"

/* Appends the body of /view. Out of memory shows in out->failed. */
void view_json_write(const struct view *view, struct buf *out);

#endif
