/*
 * Tells a search which slots this node answers for, and what the search must wait for in those
 * slots. A search must not lock thousands of slots. So it visits only the slots in which something
 * may be unfinished: a transaction, or a write that a replica has not acknowledged. Any thread.
 */
#ifndef TORC_NODE_SEARCH_SERVED_SLOTS_H
#define TORC_NODE_SEARCH_SERVED_SLOTS_H

#include "base/attributes.h"
#include "ring/slot_set.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct call;
struct node;
struct slot;
struct worker;

/* Of one thread. Zeroed at first. */
struct served_slots {
    uint64_t epoch;        /* of the view */
    unsigned checked;      /* the slots below this number have been looked at */
    struct slot_set slots; /* those that the view gives this node, and that it has taken over */
};

/* Of a node: the slots whose index entries may show an unacknowledged write. A bit changes only
 * under its slot's lock. */
struct unacknowledged_slots {
    _Atomic uint64_t bits[SLOT_COUNT / 64];
};

/* The slots that the thread's view gives this node; borrowed until the next call. No other node
 * serves them while this node has that view and its lease. NULL: the view is outdated, or the node
 * has not taken over all of the slots yet. */
const struct slot_set *served_slots_get(struct worker *thread);

/* The slots that the node's view gives it to lead, whether it has taken them over or not. */
struct slot_set served_slots_of_view(struct node *node);

/* Call it whenever a slot is read for indexing. Slot lock held. */
void served_slots_note_indexed(struct node *node, const struct slot *slot);

/* The next two return false if the call is deferred, or has replied with an error. */

/* Waits for the transactions that have voted in the slots. Their clients may have a reply already,
 * although the keys have not changed yet. */
bool served_slots_await_commits(struct call *call, const struct slot_set *slots) TORC_MUST_USE;
/* Makes the call's reply wait for the acknowledgements of all that is indexed in the slots. */
bool served_slots_collect_acks(struct call *call, const struct slot_set *slots) TORC_MUST_USE;

#endif
