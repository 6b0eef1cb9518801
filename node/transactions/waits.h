/*
 * Blocking commands whose keys are in several slots, as BRPOP of several queues. The client's node
 * asks all slots which keys have values, and has the command executed in the slot of the first such
 * key. If there is none it waits in every slot, where nothing is taken for it. When a value comes,
 * it is kept from those who have waited less: see blocking.h. To look or to wait takes one request
 * for each node: see slot_query.h.
 *
 *      look in each slot (torc.look) ──► pop in one ──► the reply, if the value is still there
 *        ▲  │ nothing                        ▲
 *        │  ▼                                │ a value has come to the first key
 *      wait in each slot (torc.await) ───────┴──► timeout
 *
 * A pop from many keys has a ticket, and leaves alone the values that are kept for others.
 * Otherwise all clients that were woken would go for the first key with a value, and only one would
 * succeed in each round. If the client's last pop has timed out, it waits without looking first.
 *
 * Commands that move a value are transactions, since they need both slots. So is XREADGROUP, which
 * returns what each stream has. With many streams it begins by waiting, which may end at once.
 */
#ifndef TORC_NODE_TRANSACTIONS_WAITS_H
#define TORC_NODE_TRANSACTIONS_WAITS_H

#include "base/attributes.h"

#include <stdbool.h>

struct request;

/* Begins the first attempt. False: there is no memory. */
bool waits_begin(struct request *request) TORC_MUST_USE;

#endif
