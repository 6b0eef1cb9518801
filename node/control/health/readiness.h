/*
 * Decides what /readyz and /safe-to-stop answer. A load balancer should send clients to a node that
 * is ready. A node becomes ready once it has its share of the slots with all their data, and the
 * cluster has all its voters. The node then stays ready while it serves, whatever else changes in
 * the cluster.
 */
#ifndef TORC_NODE_CONTROL_HEALTH_READINESS_H
#define TORC_NODE_CONTROL_HEALTH_READINESS_H

#include "base/buf.h"

#include <stdbool.h>

struct control_thread;
struct node;
struct watchdog;

struct readiness {
    struct control_thread *thread;
    const struct watchdog *watchdog;
    _Atomic bool ready; /* any thread may read it */
};

/* Control thread, regularly. `complete`: the node has applied its present view. */
void readiness_update(struct readiness *readiness, bool complete);
/* Any thread. True if /readyz answers 200. */
bool readiness_look(const struct readiness *readiness);
/* Any thread. Appends a line on why the node is out of service, and one on the progress of a
 * recovery from files, if these apply. */
void readiness_explain(struct node *node, struct buf *out);
/* Any thread. Appends a line for each reason why it is not safe to stop a node of the cluster
 * now. */
void readiness_of_stop(struct node *node, struct buf *reasons);

#endif
