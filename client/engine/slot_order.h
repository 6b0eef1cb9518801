/*
 * Keeps the order of calls on one slot while some of them are retried. Calls of one origin (a
 * pipeline, or a thread's asynchronous calls) on one slot are executed in the order in which they
 * were submitted: while one waits to be retried, later ones wait behind it. Then the first is sent
 * alone, and once it has been executed all others follow.
 *
 * Calls that were already sent cannot be held back. If such a call is executed, an earlier one that
 * has to be retried would come after it. If one of the two writes, that would be visible, so the
 * earlier one fails with TORC_EAGAIN: it was not executed.
 *
 *      held slot    in_flight    how many earlier calls are sent and not answered
 *                   calls        to be retried, or new; sorted by sequence
 *
 * Otherwise the order comes from the connection: a slot's calls use one at a time. A script needs
 * the owner's client port, so it holds its slot until the calls at the direct port are answered.
 * Later calls of the slot follow it to the client port, for as long as any are unanswered there.
 *
 * Requires the handle's lock.
 */
#ifndef TORC_CLIENT_ENGINE_SLOT_ORDER_H
#define TORC_CLIENT_ENGINE_SLOT_ORDER_H

#include "client/engine/call.h"

#include <stdbool.h>

struct held_slot;
struct topology;

#define HELD_SLOT_BUCKETS 256

struct slot_order {
    struct held_slot *held[HELD_SLOT_BUCKETS]; /* owned; a hash table by slot */
    size_t count;
    size_t client_port_total; /* the sum of the array below, which most calls need not touch */
    uint32_t client_port_calls[SLOT_COUNT]; /* calls that have `at_client_port` */
};

/* For a new call. True: it waits behind earlier calls of its slot, or has failed for lack of
 * memory. */
bool slot_order_defer(struct torc *handle, struct call *call);
/* For a call with a slot that is about to be queued. True: it goes to its owner's client port. */
bool slot_order_choose_client_port(struct torc *handle, struct call *call);
/* Retries a call that has left its connection and is in no list. False: no memory. */
bool slot_order_retry(struct torc *handle, struct call *call, uint64_t delay_ms) TORC_MUST_USE;
/* What is known of a call that has left its connection and is not retried. */
enum slot_order_fate {
    SLOT_ORDER_NOT_EXECUTED,
    SLOT_ORDER_MAYBE_EXECUTED,
    SLOT_ORDER_EXECUTED, /* or refused for good: in either case the node serves the slot */
};
/* To be called before such a call is completed. */
void slot_order_returned(struct torc *handle, struct call *call, enum slot_order_fate fate);
/* MOVED has named a new owner of the slot, for a call that is not retried or completed yet. New
 * calls of the slot wait until its ordered calls are answered. False: no memory. */
bool slot_order_fence(struct torc *handle, const struct call *redirected,
                      uint16_t slot) TORC_MUST_USE;
/* The same for all slots that have another owner in the new topology. */
bool slot_order_fence_all(struct torc *handle, const struct topology *topology) TORC_MUST_USE;
/* The connection on which a call of the slot has timed out, and is not answered yet; or NULL. */
struct connection *slot_order_find_timed_out(const struct torc *handle, uint16_t slot);
/* Removes a call that waits here. */
void slot_order_remove(struct torc *handle, struct call *call);
/* Timers: sends the calls that are due, and schedules the others. */
void slot_order_run(struct torc *handle, uint64_t now_ms);
void slot_order_deinit(struct slot_order *order);

#endif
