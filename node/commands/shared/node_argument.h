/*
 * Reads an argument that names a node, by its id or the beginning of that: see ring/view/naming.h.
 */
#ifndef TORC_NODE_COMMANDS_SHARED_NODE_ARGUMENT_H
#define TORC_NODE_COMMANDS_SHARED_NODE_ARGUMENT_H

#include "node/commands/call.h"
#include "ring/view/view.h"

/* Returns the index in view->nodes, or -1 after it has replied with an error. `view` may be NULL.
 */
int call_find_node(struct call *call, const struct view *view, struct bytes text);

#endif
