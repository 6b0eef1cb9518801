/*
 * Holds clients back during CLIENT PAUSE, and while the node has just started. Such clients count
 * as blocked, as in Redis. A write with keys is held as a request (admit.h), whether it comes from
 * a client or a peer. Any other command stays in its client's input.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_PAUSE_H
#define TORC_NODE_REQUESTS_MACHINE_PAUSE_H

#include "base/attributes.h"
#include "node/core/node.h"
#include "node/os/clock.h"
#include "node/requests/machine/client_hold.h"

#include <stdbool.h>
#include <stdint.h>

struct connection;
struct prepared;

/* The milliseconds for which writes (if `writes`) or all commands stay paused. Both kinds of pause
 * hold writes. Any thread. */
static inline uint64_t pause_left_ms(const struct node *node, bool writes)
{
    const uint64_t until = atomic_load_explicit(
        writes ? &node->pause_until_ms : &node->pause_all_until_ms, memory_order_relaxed);
    if (TORC_LIKELY(until == 0)) {
        return 0;
    }
    uint64_t now_ms = clock_monotonic_ms();
    return until > now_ms ? until - now_ms : 0;
}

/* Pauses until `until_ms`, by the monotonic clock. Never shortens a pause. Any thread. */
void pause_begin(struct node *node, uint64_t until_ms, bool writes_only);
/* Ends the pauses that would expire by `until_ms`. Any thread. */
void pause_end(struct node *node, uint64_t until_ms);
/* Call it after a change of disk.stops_expiry: see node_pauses_expiry. Any thread. */
void pause_follow_expiry(struct node *node);

/* Returns the command whose flags decide whether a pause holds this script call. While writes are
 * paused, a script with the flag `no-writes` counts as EVAL_RO, EVALSHA_RO or FCALL_RO, so that it
 * may run. `script` is the first argument. Workers only. */
const struct command *pause_script_form(struct worker *worker, const struct command *command,
                                        struct bytes script);

/* True if the node has no settings of the cluster yet, or may have missed a change. Any thread. */
static inline bool node_lacks_settings(const struct node *node)
{
    return atomic_load(&node->settings_count) == 0 ||
           atomic_load(&node->forwarding) == FORWARD_LATER;
}

/* Why the client's next command has to wait. Only the connection's worker calls these two. */
enum client_hold hold_of_command(const struct connection *connection,
                                 const struct prepared *prepared);
bool hold_lasts(const struct worker *worker, enum client_hold hold);

/* True if CLIENT PAUSE WRITE is in force and lets the command pass. Then it need not wait behind
 * writes of other clients that are held. Any thread. */
static inline bool pause_spares(const struct node *node, const struct command *command)
{
    return (command->flags & COMMAND_WRITE) == 0 && pause_left_ms(node, true) > 0;
}

/* pause_holds counts the client as blocked by the pause, for one request or for its whole input;
 * pause_releases undoes one such call. Only for the worker that owns the session. */
void pause_holds(struct node *node, struct session *session);
void pause_releases(struct node *node, struct session *session);
/* Call it when the session ends. */
void pause_forgets(struct node *node, struct session *session);

#endif
