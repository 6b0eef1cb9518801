/*
 * A compared refill sends a node that returns only the keys that differ from its old copy. It needs
 * no history, and it does not matter where the old copy came from. Pure; the caller holds the
 * slot's lock.
 *
 *      sender                                   receiver
 *      OP_REFILL_OFFER: the position ────────►  is its copy equal, or has it no keys? Then the
 *                                               sender attaches it, or refills it whole
 *      OP_REFILL_BEGIN with OP_FLAG_KEEP ────►
 *      OP_REFILL_COMPARE: digests of cells ──►  notes the equal cells as kept, and names them
 *      the same for a cell that differs ─────►
 *      the keys of all other cells ──────────►  into the second keyspace, as in any refill
 *      OP_REFILL_END: the number of keys ────►  merges them with the kept keys
 *
 * Keys that change meanwhile travel as in any refill, and take the place of kept ones. The old copy
 * is untouched until the end. docs/internals/proof.md, "Why a refill may keep keys", has the
 * argument.
 *
 * Nobody knows beforehand how much differs, so a compared refill reserves no memory. If the
 * differences do not fit beside the old copy, the receiver refuses, and is refilled whole.
 *
 * In a recovery, a new primary that is behind fetches the slot in the same way. It is then the
 * receiver, and each of its requests (takeover.h) lets the sender go on.
 */
#ifndef TORC_REPLICATION_COPY_COMPARE_H
#define TORC_REPLICATION_COPY_COMPARE_H

#include "replication/copy.h"

/* True if the fetches of that primary are those of a recovery, and so compare keys. */
bool copy_is_recovery(const struct view *view, const struct view_node *primary);
/* An owner's keys are compared only in a recovery, where clients wait for all slots of its node
 * anyway. At other times they would wait for the round trips. */
static inline bool copy_may_compare_with(const struct copy_member *member)
{
    return member->recovers || (member->syncing && !member->owner);
}
/* True if a refill that begins now compares the member's keys. */
static inline bool copy_compares_with(const struct copy_member *member)
{
    return member->old_copy == OLD_COPY_HAS_KEYS && copy_may_compare_with(member);
}
/* True while a compared refill of any member is under way. */
bool copy_is_comparing(const struct copy *copy);
/* Takes an answer that has come back on that stream. Call it before any later acknowledgement
 * shows. An answer may be left out: that only costs bytes. */
void copy_take_answer(struct copy *copy, const struct replica_stream *stream,
                      const struct op_answer *answer);

#endif
