/*
 * Commands that wait for values, such as BLPOP. While it waits, such a command is an operation that
 * holds no lock and no thread. It stands in the queues of its slot (see waiters.h). The worker that
 * creates a value there executes the command under the same lock, before anybody else sees the
 * value, and hands the reply to the worker that owns the operation.
 *
 *      IDLE ──► QUEUED ──► POSTED ──► IDLE        by worker: the owner, whoever serves, the owner
 *       │ ▲        │
 *       ▼ └────────┘ taken back: timeout, the client is gone, CLIENT UNBLOCK
 *      sent to the node that leads the slot, where it waits as this peer's operation for at most
 *      BLOCKING_TURN_MS; then it is sent again under a new name, since names do not last longer
 *
 * A command that only reads takes no value: it tells the client's node of one, which then fetches
 * it (see transactions/waits.h). Until then the value is kept from those who have waited less, but
 * only for KEPT_MS. Then the next one has its turn, and after KEPT_TURNS turns everybody.
 *
 * XREADGROUP is also executed when its stream or group goes, and then replies with an error.
 *
 * When a node stops serving a slot, it takes all waiting commands out of the slot's queues. Each is
 * then tried again, on this node or another, with the time that it has left. It keeps its place in
 * the queue, which depends on how long it has waited.
 */
#ifndef TORC_NODE_REQUESTS_BLOCKING_H
#define TORC_NODE_REQUESTS_BLOCKING_H

#include "base/buf.h"
#include "node/bus/bus_frame.h"
#include "node/commands/call.h"
#include "node/core/answer.h"
#include "node/os/mailbox.h"
#include "node/requests/execute.h"
#include "node/requests/waiters.h"
#include "replication/outcomes.h"

#include <ev.h>
#include <stdbool.h>
#include <stdint.h>

struct connection;
struct execution;
struct key_listener;
struct operation;
struct slot;
struct worker;

enum unblock_reason { UNBLOCK_NONE, UNBLOCK_TIMEOUT, UNBLOCK_ERROR };

struct blocked {
    struct waiter waiter; /* slot lock */
    struct value_waiter execution;

    /* constant */
    struct operation *operation;
    uint64_t until_ms; /* monotonic; 0 = for ever */
    bool again;        /* it has waited or was sent before, so a copy may be queued */

    /* slot lock while queued; then the worker that took it out; then the operation's worker */
    const struct command *command;
    struct bytes *argv; /* owned; the items borrow from the operation's request */
    size_t argc;
    enum object_type type;
    bool if_gone; /* see struct call_wait */
    struct answer answer;
    bool served;          /* the answer is valid; false: it was only taken out of the queues */
    bool superseded;      /* the same request has come again */
    struct blocked *next; /* in a list of those taken out together */
    struct mail mail;     /* for worker->posted */

    /* the operation's worker */
    bool waiting;                                /* queued or posted */
    bool sent;                                   /* to another node, or it waits in several slots */
    void (*recall)(struct operation *operation); /* ends that wait; NULL = it is at one node */
    bool done;                                   /* the reply is complete */
    bool gone;                                   /* nobody wants the reply any more */
    enum unblock_reason reason;
    ev_timer timer;
};

/* ---- called by the operation's worker ---- */

/* Makes a client's operation wait as long as its timeout says. An invalid timeout does not matter
 * here: the command is refused when it is executed. 0 or TORC_ENOMEM. */
int blocking_of_client(struct operation *operation, const struct bytes *argv,
                       size_t argc) TORC_MUST_USE;
/* The same for an operation of a peer. */
int blocking_of_peer(struct operation *operation, const struct wait_terms *terms) TORC_MUST_USE;
/* The same for a part of a command that waits in several slots. */
int blocking_of_part(struct operation *operation, uint64_t since_ms,
                     uint64_t until_ms) TORC_MUST_USE;
void blocking_destroy(struct blocked *blocked);

/* Call this before each attempt. True: no attempt is needed, because the operation has been
 * answered. */
bool blocking_ends(struct operation *operation);
/* The command was executed here, found nothing, and waits now. */
void blocking_begin_wait(struct operation *operation);
/* The terms to send along with it; *due_ms is the time by which the response must be there. */
struct wait_terms blocking_terms(const struct operation *operation, uint64_t now_ms,
                                 uint64_t *due_ms);
/* The node to which it was sent replies that nothing has come. */
void blocking_nothing_came(struct operation *operation);
/* The reply is complete. */
void blocking_done(struct operation *operation);
/* The asker is gone. May destroy the operation. */
void blocking_abandon(struct operation *operation);
/* Leaves the operation to `context`, which waits elsewhere in its place, until
 * blocking_hand_back. `end_wait` is called if that wait is to end early. */
void blocking_hand_over(struct operation *operation, void *context,
                        void (*end_wait)(struct operation *operation));
void blocking_hand_back(struct operation *operation);
/* Ends the wait early, unless it is already over. If the command waits at another node, asks that
 * node to return it. */
void blocking_end_early(struct operation *operation, enum unblock_reason reason);
/* Continues the worker's operations that were served or taken out of their queues. */
void blocking_collect(struct worker *worker);

/* Worker 0 calls it at each tick: serves those from whom a value was kept for too long. */
void blocking_tick(struct worker *worker, uint64_t now_ms);

/* Serves waiting commands when keys change, and releases them when this node stops serving their
 * slot. */
extern const struct key_listener blocking_listener;

#endif
