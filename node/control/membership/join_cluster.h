/*
 * How a node gets its first view: from its state file, from a seed (a node of --join), or by
 * founding a cluster. Control thread.
 */
#ifndef TORC_NODE_CONTROL_MEMBERSHIP_JOIN_CLUSTER_H
#define TORC_NODE_CONTROL_MEMBERSHIP_JOIN_CLUSTER_H

#include "ring/view/view.h"

struct control_thread;
struct join_report;
struct lone_node;
struct node;

/* Blocks until there is a view, and returns it retained. `remembered` is the view of the state
 * file, or NULL. Returns NULL if the node must stop. Meanwhile `report` says what it waits for. */
struct view *join_cluster(struct control_thread *thread, struct lone_node *lone,
                          struct join_report *report, const struct view *remembered);
/* False, after logging the steps, if data of Redis lies where the node was pointed to. */
bool join_cluster_may_found(const struct node *node);
/* True if the node may be a member of the cluster of `view`; if not, logs why. Also logs the
 * options that have no effect, because the cluster has other values. `remembered` may be NULL. */
bool join_cluster_fits(const struct node *node, const struct view *view,
                       const struct view *remembered);

#endif
