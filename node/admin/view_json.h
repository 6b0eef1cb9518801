/* A view as JSON, for the HTTP port. Any thread. */
#ifndef TORC_NODE_ADMIN_VIEW_JSON_H
#define TORC_NODE_ADMIN_VIEW_JSON_H

#include "ring/view.h"

#include <jansson.h>

/* The body of /view. Returns a new reference, or NULL without memory. */
json_t *view_json(const struct view *view);

#endif
