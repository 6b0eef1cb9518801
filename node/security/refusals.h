/*
 * Logs why a peer was refused: once for each host and reason, so that nobody can fill the log. Any
 * thread.
 */
#ifndef TORC_NODE_SECURITY_REFUSALS_H
#define TORC_NODE_SECURITY_REFUSALS_H

#include "base/log.h"
#include "ring/gossip.h"

#include <pthread.h>

#define REFUSALS_MAX 256 /* lines in an hour */

#define REFUSAL_NO_SECRET                                                                          \
    "it does not use the cluster secret, which this node requires (--secret-file)"
#define REFUSAL_OTHER_SECRET "it uses a cluster secret that this node does not have (--secret-file)"

struct refusals {
    const struct log *log;
    pthread_mutex_t lock;
    uint64_t logged[REFUSALS_MAX]; /* hashes of host and reason */
    size_t count;
    uint64_t first_ms; /* when logged[0] was written; monotonic */
};

/* True if the caller is to log this reason. */
bool refusals_is_new(struct refusals *refusals, const struct gossip_address *peer, const char *why);
void refusals_log(struct refusals *refusals, const struct gossip_address *peer, const char *why);

#endif
