/*
 * Blocking commands, such as BLPOP. A waiting command is a request in the queues of its slot
 * (waiters.h), and holds no lock and no thread. The worker that adds a value executes the waiting
 * command under the same slot lock, before anybody else sees the value. It then posts the reply to
 * the worker that owns the request.
 *
 *   IDLE ──► QUEUED ──► POSTED ──► IDLE       done by: the owner, the serving worker, the owner
 *     ▲        │
 *     └────────┘ taken back: timeout, the client is gone, CLIENT UNBLOCK
 *
 * If another node leads the slot, the command is forwarded and waits there for at most
 * BLOCKING_TURN_MS. Then it is sent again with a new request ID, because IDs expire.
 *
 * A command that waits in several slots does not pop while it waits. It is only notified of a
 * value, which the client's node then fetches (transactions/blocking/cross_waits.h). Meanwhile the
 * value is *kept*: reserved against waiters that came later. After KEPT_MS the next waiter has its
 * turn, and after KEPT_TURNS turns all waiters are woken. A command's *ticket* lets it tell its own
 * kept values from those of others, and pass them on. Commands with tickets and XREADGROUP are
 * costly to wake, so only one for each node is woken then. Waking all of them would overload the
 * nodes, which would then miss even more turns.
 *
 * A *node request* is one request that waits for such a command in several slots of one node
 * (transactions/blocking/slot_query.h). It has no slot of its own, but is in the queues of all
 * these slots. The first slot that serves it claims it, and the others skip it.
 *
 * A waiting XREADGROUP is also executed when its stream or group is deleted, and then replies with
 * an error. With CLAIM, time alone can end its wait: see claim_timer.h.
 *
 * When a node stops serving a slot, it removes all waiting commands from the slot's queues. Each
 * command is retried, on this node or another, with the time that it has left. It keeps its place
 * in the queue, which is ordered by how long the commands have waited.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_BLOCKING_H
#define TORC_NODE_REQUESTS_MACHINE_BLOCKING_H

#include "node/bus/bus_frame.h"
#include "node/requests/machine/blocking_state.h"

#include <stdbool.h>
#include <stdint.h>

struct call;
struct key_listener;
struct request;
struct slot;
struct worker;

/* ---- called by the request's worker; the waits begin and end in advance.c ---- */

/* Makes a client's request a blocking one, with the timeout in its arguments. An invalid timeout is
 * refused later, when the command is executed. 0 or TORC_ENOMEM. */
int blocking_of_client(struct request *request, const struct bytes *argv,
                       size_t argc) TORC_MUST_USE;
/* As blocking_of_client, for a request that a peer has forwarded. */
int blocking_of_peer(struct request *request, const struct wait_terms *terms) TORC_MUST_USE;
/* As blocking_of_client, for one part of a command that waits in several slots. */
int blocking_of_part(struct request *request, const struct blocking_state *whole,
                     uint64_t until_ms) TORC_MUST_USE;
/* Turns a blocking request into a node request for these slots, in ascending order. The request's
 * command and target must be set. If the target is this node, execute_blocking may be called once
 * for each slot. 0 or TORC_ENOMEM. */
int blocking_set_slots(struct request *request, const uint16_t *slots, size_t count) TORC_MUST_USE;
/* True if the target of a node request does not lead all of its slots, by the worker's view. */
bool blocking_has_moved_slot(const struct request *request);

/* The timing to send with a forwarded blocking command. *due_ms is the deadline for the
 * response. */
struct wait_terms blocking_terms(const struct request *request, uint64_t now_ms, uint64_t *due_ms);
/* Hands the request to `context`, which waits on its behalf until blocking_hand_back. `end_wait` is
 * called to end that wait early. */
void blocking_hand_over(struct request *request, void *context,
                        void (*end_wait)(struct request *request));
void blocking_hand_back(struct request *request);

enum taken_back {
    TAKEN_BACK,
    TAKEN_BY_OTHERS, /* another worker has served or removed the command, and will post it */
    TAKE_BACK_LATER, /* a long command holds one of its slots: try again */
};
/* Removes the command from the queues of its slots. */
enum taken_back blocking_take_back(struct blocking_state *blocked) TORC_MUST_USE;

/* ---- called by handlers, under the slot's lock ---- */

/* True if the key has values, and all of them are kept for waiters with other tickets. */
bool blocking_is_kept_for_others(const struct call *call, struct bytes key, uint16_t ticket);
/* If a value of the key is kept under the ticket, serves the next waiter with it. */
void blocking_pass_on(const struct call *call, struct bytes key, uint16_t ticket);

/* ---- called by the node ---- */

/* Serves the commands that wait for a key, as after a change of that key. Slot lock held; the slot
 * must be served. */
void blocking_serve_key(struct worker *worker, struct slot *slot, uint16_t database,
                        struct bytes key);

/* A job of worker 0. Serves the next waiters of values that were kept for too long. */
void blocking_tick(struct worker *worker, uint64_t now_ms);

/* Serves waiting commands when keys change, and releases them when this node stops serving their
 * slot. */
extern const struct key_listener blocking_listener;

#endif
