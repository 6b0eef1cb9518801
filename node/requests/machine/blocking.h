/*
 * Commands that wait for values, such as BLPOP. While it waits, such a command is a request that
 * holds no lock and no thread. It stands in the queues of its slot (see waiters.h). The worker that
 * creates a value there executes the command under the same lock, before anybody else sees the
 * value, and hands the reply to the worker that owns the request.
 *
 *      IDLE ──► QUEUED ──► POSTED ──► IDLE        by worker: the owner, whoever serves, the owner
 *       │ ▲        │
 *       ▼ └────────┘ taken back: timeout, the client is gone, CLIENT UNBLOCK
 *      sent to the node that leads the slot, where it waits as this peer's request for at most
 *      BLOCKING_TURN_MS; then it is sent again under a new name, since names do not last longer
 *
 * A command that only reads takes no value: it tells the client's node of one, which then fetches
 * it (see transactions/waits.h). Until then the value is kept from those who have waited less, but
 * only for KEPT_MS. Then the next one has its turn, and after KEPT_TURNS turns everybody. A
 * command with a ticket can tell its own values from those kept for others, and can pass them on.
 * Such commands and the readers of a group are costly, so of them only one of each node is woken
 * then. Waking all would overload the nodes, so that more turns are missed, and so on.
 *
 * A node request stands for such a command in several slots of one node
 * (transactions/slot_query.h). It has no slot of its own. At that node it is in the queues of all
 * these slots, and the first slot that serves it claims it. The others then pass it over.
 *
 * XREADGROUP is also executed when its stream or group goes, and then replies with an error.
 *
 * When a node stops serving a slot, it takes all waiting commands out of the slot's queues. Each is
 * then tried again, on this node or another, with the time that it has left. It keeps its place in
 * the queue, which depends on how long it has waited.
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
struct worker;

/* ---- called by the request's worker; its wait begins and ends in advance.c ---- */

/* Makes a client's request wait as long as its timeout says. An invalid timeout does not matter
 * here: the command is refused when it is executed. 0 or TORC_ENOMEM. */
int blocking_of_client(struct request *request, const struct bytes *argv,
                       size_t argc) TORC_MUST_USE;
/* The same for a request of a peer. */
int blocking_of_peer(struct request *request, const struct wait_terms *terms) TORC_MUST_USE;
/* The same for a part of a command that waits in several slots. */
int blocking_of_part(struct request *request, const struct blocking_state *whole,
                     uint64_t until_ms) TORC_MUST_USE;
/* Then makes it a node request for these slots, which ascend. It has its command and its target. If
 * that is this node, execute_blocking may be called once for each slot. 0 or TORC_ENOMEM. */
int blocking_set_slots(struct request *request, const uint16_t *slots, size_t count) TORC_MUST_USE;
/* True if the target of a node request does not lead all of its slots, by the worker's view. */
bool blocking_has_moved_slot(const struct request *request);

/* The terms to send along with it; *due_ms is the time by which the response must be there. */
struct wait_terms blocking_terms(const struct request *request, uint64_t now_ms, uint64_t *due_ms);
/* Leaves the request to `context`, which waits elsewhere in its place, until
 * blocking_hand_back. `end_wait` is called if that wait is to end early. */
void blocking_hand_over(struct request *request, void *context,
                        void (*end_wait)(struct request *request));
void blocking_hand_back(struct request *request);

enum taken_back {
    TAKEN_BACK,
    TAKEN_BY_OTHERS, /* another worker has served it or taken it out, and will post it */
    TAKE_BACK_LATER, /* a long command has one of its slots */
};
/* Takes it out of the queues of its slots. */
enum taken_back blocking_take_back(struct blocking_state *blocked) TORC_MUST_USE;

/* ---- called by handlers, under the slot's lock ---- */

/* True if the key has a value, and all that it has are kept for waiters with other tickets. */
bool blocking_is_kept_for_others(const struct call *call, struct bytes key, uint16_t ticket);
/* If a value of the key is kept under the ticket, serves the next waiter with it. */
void blocking_pass_on(const struct call *call, struct bytes key, uint16_t ticket);

/* ---- called by the node ---- */

/* Worker 0 calls it at each tick: serves those from whom a value was kept for too long. */
void blocking_tick(struct worker *worker, uint64_t now_ms);

/* Serves waiting commands when keys change, and releases them when this node stops serving their
 * slot. */
extern const struct key_listener blocking_listener;

#endif
