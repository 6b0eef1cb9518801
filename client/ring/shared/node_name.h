/*
 * How an operator names a node: its id, the beginning of it, or where it listens. Pure.
 */
#ifndef TORC_CLIENT_RING_NODE_NAME_H
#define TORC_CLIENT_RING_NODE_NAME_H

#include "base/attributes.h"
#include "client/ring/shared/options.h"
#include "ring/view/view.h"

/* Sets *index to the node of the view that `name` means: an id, a unique prefix of an id, or an
 * address. For an address, `answers` is the id of the node that answered there. If that id is zero,
 * the address is compared with each node's announced host and ports. 0; TORC_ENOTFOUND: no node
 * matches, or several do; TORC_EINVAL: `name` is malformed. `error` gets one line. */
int node_name_find(const struct view *view, const char *name, const struct node_id *answers,
                   size_t *index, char error[RING_ERROR_SIZE]) TORC_MUST_USE;

#endif
