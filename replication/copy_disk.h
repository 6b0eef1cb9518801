/*
 * How a slot's copy is written to disk and loaded from it. The disk is treated as one more replica:
 * it gets every effect, a checkpoint is its refill, and loading applies operations as a replica
 * does. Operations reach the disk through copy_host.disk_add. Pure; the caller holds the slot's
 * lock.
 */
#ifndef TORC_REPLICATION_COPY_DISK_H
#define TORC_REPLICATION_COPY_DISK_H

#include "replication/copy.h"

/* True if the copy can be written now. */
static inline bool copy_can_checkpoint(const struct copy *copy)
{
    return copy->complete && !copy->receiving && copy->hold == NULL;
}
/* Begins to write the copy, or goes on with about `budget` bytes. True: the copy is fully written.
 */
bool copy_checkpoint(struct copy *copy, const struct copy_host *host, size_t budget);
/* Abandons the checkpoint of this copy, if one is under way. */
void copy_end_checkpoint(struct copy *copy);

/* Empties the copy before it is loaded. A view or a refill may end the loading. False: the
 * primary has filled the copy first, so nothing is to be loaded. */
bool copy_begin_load(struct copy *copy, const struct copy_host *host) TORC_MUST_USE;
/* Applies an operation of the slot's chain. False: it cannot be applied, and the caller must end
 * the loading; or the host has refused an effect, and will submit it again. */
bool copy_load(struct copy *copy, const struct copy_host *host, const struct op *op) TORC_MUST_USE;
/* Empties a copy that is loading, so that its chain can be applied from the beginning. */
void copy_restart_load(struct copy *copy, const struct copy_host *host);
/* Notes in the position of a copy that is loading that these keys were deleted from it. */
void copy_note_thinned(struct copy *copy, struct thinning thinning);
/* Ends the loading, if one is under way. With `is_whole` the copy is complete; without, empty. */
void copy_end_load(struct copy *copy, const struct copy_host *host, bool is_whole);
/* Lets a complete copy in memory take part in a recovery, as if it had just been loaded. */
void copy_offer_memory(struct copy *copy);

/* For a node that serves no more: undoes what a transaction has changed without a decision. */
void copy_stop_for_good(struct copy *copy, const struct copy_host *host);

#endif
