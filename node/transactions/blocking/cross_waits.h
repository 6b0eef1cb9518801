/*
 * Blocking commands whose keys are in several slots, such as BRPOP of several queues. The client's
 * node asks all slots which keys have values, and executes the command in the slot of the first
 * such key. If no key has a value, it waits in every slot, without popping. A value that arrives is
 * reserved against clients that have waited less long: see blocking.h. Looking and waiting cost one
 * request for each node: see slot_query.h.
 *
 *      look in each slot (torc.look) ──► pop in one ──► the reply, if the value is still there
 *        ▲  │ nothing                        ▲
 *        │  ▼                                │ a value has come to the first key
 *      wait in each slot (torc.await) ───────┴──► timeout
 *
 * A pop from many keys carries a ticket that identifies its reservations, and skips values that are
 * reserved for other tickets. Otherwise all woken clients would race for the first key with a
 * value, and only one would succeed in each round. If the client's previous pop has timed out, the
 * command waits without looking first.
 *
 * Commands that move a value run as transactions, because they need both slots. So does XREADGROUP,
 * which returns entries of every stream. With many streams it begins with the wait, which may end
 * at once.
 */
#ifndef TORC_NODE_TRANSACTIONS_BLOCKING_CROSS_WAITS_H
#define TORC_NODE_TRANSACTIONS_BLOCKING_CROSS_WAITS_H

#include "base/attributes.h"

#include <stdbool.h>

struct request;
struct worker;

/* Begins the first attempt. False: there is no memory. */
bool cross_waits_begin(struct request *request) TORC_MUST_USE;
/* Starts the transactions whose turn has come: see pop_queue.h. */
void cross_waits_go_on(struct worker *worker);

#endif
