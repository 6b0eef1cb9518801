/*
 * Which node a Sentinel client is to take for the master. Every node serves every key, so any one
 * would do. But all sentinels must name the same one to a client, or it closes its connections
 * again and again. So the choice depends only on the view, the master's name and the client's host.
 * Pure.
 */
#ifndef TORC_NODE_SENTINEL_MASTER_H
#define TORC_NODE_SENTINEL_MASTER_H

#include "base/bytes.h"
#include "ring/view/view.h"

/* The primary of the key group with this name, or else of the group for the rest, so that the
 * client's requests are not forwarded.
 *
 * Without such a group, spreads client hosts evenly over the nodes that are up, by rendezvous
 * hashing: a host changes its node only when that node goes away, or to a node that has just
 * joined. Nodes that are about to leave or are set aside are the last choice. `tls`: the client
 * needs a port with TLS; otherwise a port without. NULL if no node fits. */
const struct view_node *master_choose(const struct view *view, struct bytes name, struct bytes host,
                                      bool tls);

/* The client port of that kind; 0 if the node has none. */
uint16_t master_port(const struct view_node *node, bool tls);

#endif
