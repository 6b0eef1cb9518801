/*
 * A client that talks to the primary directly sends its request again after a crash, and cannot be
 * told not to: its connection belongs to the crashed thread. So the other nodes get a fingerprint
 * of the request (control/health/crash_notice.h), and refuse the first one that matches. Any
 * thread.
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

/* True for named writes, and for what comes through the direct port. */
bool fingerprint_is_wanted(const struct execution *execution);
/* Of its name; without one, of its arguments. Never 0. Async-signal-safe. */
uint64_t fingerprint_of(const struct execution *execution);
uint64_t fingerprint_of_name(const struct write_name *name);

void fingerprint_ban(struct node *node, uint64_t fingerprint);
/* Cheap enough for every request. */
static inline bool fingerprint_any_banned(const struct node *node)
{
    return atomic_load_explicit(&node->banned_fingerprint, memory_order_relaxed) != 0;
}
/* True if the request is the banned one: then it has replied, and the ban is over. */
bool fingerprint_refuse(struct node *node, const struct execution *execution,
                        struct reply_writer *writer);

#endif
