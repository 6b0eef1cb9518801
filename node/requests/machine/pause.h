/*
 * Whether this node holds clients back now: for CLIENT PAUSE, or because it has just started. They
 * count as blocked, as in Redis. A write with keys is held as a request (admit.h), wherever it
 * comes from. Any other command stays in its client's input.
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

/* For how many milliseconds the pause goes on. `writes`: ask whether writes are held, as they are
 * by either kind of pause; else whether all commands are. Any thread. */
static inline uint64_t pause_left_ms(const struct node *node, bool writes)
{
    const uint64_t until = atomic_load_explicit(
        writes ? &node->pause_until_ms : &node->pause_all_until_ms, memory_order_relaxed);
    if (TORC_LIKELY(until == 0)) {
        return 0;
    }
    uint64_t now_ms = clock_wall_ms();
    return until > now_ms ? until - now_ms : 0;
}

/* Pauses until that time. A pause that ends later stays. Any thread. */
void pause_begin(struct node *node, uint64_t until_ms, bool writes_only);
/* Ends the pauses that last no longer than that. Any thread. */
void pause_end(struct node *node, uint64_t until_ms);

/* What a call of a script counts as. While writes are paused, one with the flag `no-writes` counts
 * as EVAL_RO or its kind, so that it passes. `script`: the first argument. On a worker. */
const struct command *pause_script_form(struct worker *worker, const struct command *command,
                                        struct bytes script);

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

/* One request of the client, or all that it has sent, is held back; or no longer. The worker that
 * owns the session. */
void pause_holds(struct node *node, struct session *session);
void pause_lets_go(struct node *node, struct session *session);
/* The session ends. */
void pause_forgets(struct node *node, struct session *session);

#endif
