/*
 * The order in which nodes are shown. Pure.
 */
#ifndef TORC_CLIENT_RING_NODE_ORDER_H
#define TORC_CLIENT_RING_NODE_ORDER_H

#include "ring/view/view.h"

/* Returns the indexes of the view's nodes, sorted by zone and then by address, in natural order:
 * host2 comes before host10. The caller frees the array. NULL without memory. */
size_t *node_order(const struct view *view);

#endif
