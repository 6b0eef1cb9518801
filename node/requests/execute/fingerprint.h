/*
 * Keeps a request that has crashed one node from crashing the next. A client that is connected to
 * the primary retries the request at another node. The crashing node cannot warn it, because the
 * client's connection belongs to the crashed thread. So the other nodes get a fingerprint of the
 * request (control/health/crash_notice.h), and refuse the first request that matches. Any thread.
 */
#ifndef TORC_NODE_REQUESTS_EXECUTE_FINGERPRINT_H
#define TORC_NODE_REQUESTS_EXECUTE_FINGERPRINT_H

#include "node/core/node.h"
#include "node/requests/execute/command_to_execute.h"
#include "node/resp/reply.h"
#include "replication/outcomes.h"

#include <stdbool.h>
#include <stdint.h>

#define CRASHED_ERROR                                                                              \
    "CRASHED a node crashed or got stuck in this request. It is not executed again, and may or "   \
    "may "                                                                                         \
    "not have taken effect"

/* True for writes with a request ID, and for commands with keys on the direct port. */
bool fingerprint_is_wanted(const struct execution *execution);
/* A hash of the request ID, or else of the arguments. Never 0. Async-signal-safe. */
uint64_t fingerprint_of(const struct execution *execution);
uint64_t fingerprint_of_name(const struct request_id *name);

void fingerprint_ban(struct node *node, uint64_t fingerprint);
/* Cheap enough for every request. */
static inline bool fingerprint_any_banned(const struct node *node)
{
    return atomic_load_explicit(&node->banned_fingerprint, memory_order_relaxed) != 0;
}
/* If the request is the banned one, replies with an error, lifts the ban, and returns true. */
bool fingerprint_refuse(struct node *node, const struct execution *execution,
                        struct reply_writer *writer);

#endif
