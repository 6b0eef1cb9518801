/*
 * Transactions over several slots, at the node that leads the home slot: that of the first key.
 * They belong to the worker that has the request, and never block it.
 *
 *      hold the home slot ─► steps (plan.h) ─► votes ─► decide
 *
 * The first attempt asks for the votes together with its last steps. If one of these finds its slot
 * taken, or a script wants more, the transaction begins again and asks afterwards.
 *
 * One that only reads shares its slots with others. A step that finds its slot taken waits there.
 *
 * If a slot is lost before the decision, the transaction begins again. After the decision the
 * client gets its reply, and the other slots get the commit.
 *
 * A transaction has one clock, which is read when it has its home slot. Others may use its other
 * slots at later times before it takes them, and so come before it. Hence each step reports its
 * slot's clock, and until when it would have done the same: until a key that it has seen expires,
 * or only now if it has used the time. If a slot's clock is past that, everything is executed
 * again. Reads at a slot's replicas count as later than any time: see replication/copy_reads.h.
 *
 * A transaction is *long* if its request or its replies are large, or if a step would keep a worker
 * for more than about a millisecond; in the last case it begins again. Helpers then plan, execute,
 * prepare, decide and settle it, and the workers only pass messages. The small rounds of a script
 * stay with the workers: see open_scripts.h.
 *
 * Each slot's part is in slot_commands.c; what must hold, in replication/copy_transaction.h.
 */
#ifndef TORC_NODE_TRANSACTIONS_COORDINATOR_H
#define TORC_NODE_TRANSACTIONS_COORDINATOR_H

#include "node/core/slot.h"

#include <stdbool.h>
#include <stdint.h>

struct node;
struct request;
struct worker;

/* node->coordinate. */
bool transaction_coordinate(struct request *request);

/* Before the worker sleeps: goes on with whatever has got an answer. */
void coordinators_go_on(struct worker *worker);
/* Regularly: settles what other nodes have left behind, after a failure. */
void coordinators_tick(struct worker *worker, uint64_t now_ms);
/* When the worker ends. */
void coordinators_destroy(struct worker *worker);

/* Another node counts its transactions so far. */
void transactions_hear(struct node *node, uint64_t count);

#endif
