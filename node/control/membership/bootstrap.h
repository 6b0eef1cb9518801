/*
 * --bootstrap: nodes that start with equal options create one cluster, never two. Only the first
 * node of --join may found the cluster, and only after every node of --join has answered that it is
 * new. Silence does not count, because the silent node may belong to a cluster already. Control
 * thread.
 */
#ifndef TORC_NODE_CONTROL_MEMBERSHIP_BOOTSTRAP_H
#define TORC_NODE_CONTROL_MEMBERSHIP_BOOTSTRAP_H

#include "node/control/membership/seed_calls.h"

/* With --bootstrap, logs which node would found the cluster. */
void bootstrap_explain(const struct seed_calls *calls);
/* Notes a seed's answer to TORC.VIEW; `reply` is NULL if it gave none. Returns true if this node
 * must found the cluster now. */
bool bootstrap_note_answer(struct seed *seed, const redisReply *reply);

#endif
