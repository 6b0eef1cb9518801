/*
 * How a node gets its first view: from its state file, from a seed (a node of --join), or by
 * founding a cluster. Control thread.
 */
#ifndef TORC_NODE_CONTROL_MEMBERSHIP_JOIN_CLUSTER_H
#define TORC_NODE_CONTROL_MEMBERSHIP_JOIN_CLUSTER_H

#include "ring/view/view.h"

struct control_thread;
struct lone_node;

/* Blocks until there is a view, and returns it retained. `remembered` is the view of the state
 * file, or NULL. Returns NULL if the node must stop. */
struct view *join_cluster(struct control_thread *thread, struct lone_node *lone,
                          const struct view *remembered);

#endif
