/*
 * The memory that a transaction's steps take at its coordinator, in ACCOUNT_STEPS. The slots count
 * their own part: see core/slots/step_memory.h.
 *
 * A transaction with many steps *takes a turn*: it waits in the ledger's queue until they fit. It
 * does so only while it has no lock, because the transactions before it may need any slot. With a
 * lock it only counts. It is never refused: if there is no room, it runs once the others have
 * ended.
 *
 * The keys of a request show how many steps it will have. But SORT and scripts name further keys
 * as they run. If their steps turn out to be many and do not fit, the transaction restarts, once,
 * and takes its turn then. One thread: the worker, unless a function says otherwise.
 */
#ifndef TORC_NODE_TRANSACTIONS_COMMIT_STEP_ROOM_H
#define TORC_NODE_TRANSACTIONS_COMMIT_STEP_ROOM_H

#include "base/attributes.h"
#include "node/core/ledger.h"

struct coordinator;

/* One for each coordinator. Zeroed at first. */
struct step_room {
    enum { TURN_NOT_NEEDED, TURN_AWAITED, TURN_TAKEN } turn;
    size_t expected_bytes; /* at the coordinator, in the largest round */
    size_t expected_slots;
    struct reservation reservation;
    struct ledger_waiter waiter;
};

/* Judges the transaction by its keys. Call it on the thread that has parsed the request. */
void step_room_estimate(struct coordinator *self);
/* Call it before the transaction locks its home slot. False: it must wait. Once the ledger has
 * answered, the coordinator's `next_ms` is 0. */
bool step_room_take_turn(struct coordinator *self) TORC_MUST_USE;
/* True from a step_room_take_turn that returns false to the one that returns true. */
static inline bool step_room_is_queued(const struct step_room *room)
{
    return room->waiter.worker != NULL;
}
/* Call it before steps are sent. False: the transaction must restart, to take a turn. */
bool step_room_count(struct coordinator *self) TORC_MUST_USE;
/* Call it when the transaction has freed its plan. */
void step_room_release(struct coordinator *self);

#endif
