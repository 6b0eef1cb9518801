/*
 * The point to which a script or an EXEC in one slot can be undone: its keys, the charges to their
 * tenants, its effects, its messages, and the counters of its call. One thread, with the slot's
 * lock.
 *
 *      savepoint_init ──► [savepoint_begin_writes] ──► savepoint_undo or savepoint_keep
 */
#ifndef TORC_NODE_CORE_SAVEPOINT_H
#define TORC_NODE_CORE_SAVEPOINT_H

#include "base/attributes.h"
#include "node/commands/call.h"
#include "node/core/worker.h"

struct savepoint {
    struct messages_savepoint messages;
    bool covers_writes; /* the fields below are set */
    size_t effects_size;
    struct call call;
};

/* From now on the call's messages can be taken back. */
void savepoint_init(struct savepoint *savepoint, const struct call *call);
/* From now on its writes can be taken back too. What it has changed before stays, such as the
 * deletion of an expired key. Does nothing the second time. False: there is no memory. */
bool savepoint_begin_writes(struct savepoint *savepoint, const struct call *call) TORC_MUST_USE;
/* Also restores the call's outcome, but not its reply. */
void savepoint_undo(struct savepoint *savepoint, struct call *call);
/* Does nothing after savepoint_undo. */
void savepoint_keep(struct savepoint *savepoint);

/* Ends the undo journal of a slot, whose keys those are. An undo takes the tenants' charges back.
 * It also serves a transaction over several slots, which keeps its effects in the slot. */
void savepoint_end_journal(struct node *node, struct keyspace *keys, bool is_undone);

#endif
