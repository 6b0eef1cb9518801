/*
 * Coordinates transactions over several slots, by two-phase commit. The coordinator runs at the
 * primary of the *home slot*, which is the slot of the first key. It belongs to the worker that has
 * the request, and never blocks that worker.
 *
 *      lock the home slot ─► execute steps (transaction_plan.h) ─► collect votes ─► decide
 *
 * A transaction whose slots are known to be in use first waits without a lock: see start_queue.h.
 * So does one with many steps, until there is memory for them: see step_room.h.
 * One with large replies is undone, and waits for their memory: see reply_room.h.
 * The slots of one node share their requests: see step_requests.c.
 *
 * To save a round trip, the first attempt asks for the votes together with its last steps. If one
 * of these steps finds its slot locked, or a script makes further calls, the transaction restarts,
 * and then asks for the votes only after all steps have replied.
 *
 * A read-only transaction takes shared locks. A step that finds its slot locked waits at that slot.
 * If a lock is lost before the decision, the transaction restarts. So it does if a reply does not
 * come, and then waits without a lock: see silent_nodes.h. After the decision the client gets its
 * reply, and the other slots get the commit.
 *
 * All steps execute at one timestamp, the transaction's clock, which is read when the home slot is
 * locked. Other clients may use the remaining slots at later times, before the transaction locks
 * them, and are thus ordered before the transaction. So each step reports its slot's clock, and
 * until when its result stays valid: until a key that it has read expires, or only for this instant
 * if it has used the time. If any slot's clock is past that limit, all steps are executed again.
 * Reads at a slot's replicas count as later than any clock: see replication/copy_reads.h.
 *
 * If a slot's primary has a very different clock, the transaction commits only if both clocks give
 * the same result, or differ only a little in the expiries that they set. The node whose clock is
 * behind checks that, since a time from the future cannot be explained by a delay. See
 * requests/execute/step_time.h.
 *
 * A transaction is *long* if its request or its replies are large, or if a step would occupy a
 * worker for more than about a millisecond (which forces a restart). Helper threads then plan,
 * execute, prepare, decide and commit it, and the workers only pass messages. The small rounds of a
 * script stay on the workers: see open_scripts.h.
 *
 * The participants' side is in slot_commands.c, the invariants in replication/copy_transaction.h.
 */
#ifndef TORC_NODE_TRANSACTIONS_COMMIT_COORDINATOR_H
#define TORC_NODE_TRANSACTIONS_COMMIT_COORDINATOR_H

#include "node/core/slot.h"

#include <stdbool.h>
#include <stdint.h>

struct node;
struct request;
struct worker;

/* Takes the request over and starts a transaction for it. Installed as node->coordinate. */
bool transaction_coordinate(struct request *request);

/* Advances the worker's transactions. Call it before the worker sleeps. */
void coordinators_go_on(struct worker *worker);
/* Call it regularly: finishes transactions that a failed coordinator has left in doubt. */
void coordinators_tick(struct worker *worker, uint64_t now_ms);
/* When the worker ends. */
void coordinators_destroy(struct worker *worker);

/* Raises this node's transaction counter to another node's count, as for a Lamport clock. */
void transactions_hear(struct node *node, uint64_t count);

#endif
