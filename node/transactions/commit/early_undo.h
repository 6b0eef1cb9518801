/*
 * From a step until its vote, a slot has the step's values twice: stored, and in the effects. So
 * after its last step, a slot of a long transaction undoes the changes at once, and not at its
 * vote. It keeps the lock, the effects and the events. The commit stores the values again.
 *
 * A commit cannot fail, so later steps and other writes must go on seeing that memory as used. The
 * slot's journal therefore counts it until the vote, in place of the effects. Any thread, with the
 * slot's lock.
 */
#ifndef TORC_NODE_TRANSACTIONS_COMMIT_EARLY_UNDO_H
#define TORC_NODE_TRANSACTIONS_COMMIT_EARLY_UNDO_H

#include <stdbool.h>
#include <stddef.h>

struct node;
struct slot;
struct transaction_head;

struct early_undo {
    bool is_allowed;
    size_t footprint; /* of the slot, before the step */
};

/* Call it before a step whose transaction has locked the slot. */
struct early_undo early_undo_before_step(struct slot *slot, const struct transaction_head *head);
/* Call it when the step has been executed. */
void early_undo_after_step(struct node *node, struct slot *slot, struct early_undo undo);

#endif
