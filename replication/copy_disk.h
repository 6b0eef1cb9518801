/*
 * A copy and the disk, which is one more member of it: it gets the effects, a checkpoint is its
 * refill, and loading is what a replica does. Operations reach it through copy_host.disk_add.
 * Pure; the caller holds the slot's lock.
 */
#ifndef TORC_REPLICATION_COPY_DISK_H
#define TORC_REPLICATION_COPY_DISK_H

#include "replication/copy.h"

/* True if the copy can be written now. */
static inline bool copy_can_checkpoint(const struct copy *copy)
{
    return copy->complete && !copy->receiving && copy->hold == NULL;
}
/* Begins to write the copy, or goes on with about `budget` bytes. True: it is written. */
bool copy_checkpoint(struct copy *copy, const struct copy_host *host, size_t budget);
/* Gives that up, if it is under way. */
void copy_end_checkpoint(struct copy *copy);

/* Empties the copy for what the files have. A view or a refill may end the loading. False: the
 * primary has filled the copy first, and it stays. */
bool copy_begin_load(struct copy *copy, const struct copy_host *host) TORC_MUST_USE;
/* Applies an operation of the slot's chain. False: it does not fit, and the loading has ended. */
bool copy_load(struct copy *copy, const struct copy_host *host, const struct op *op) TORC_MUST_USE;
/* The copy is complete from now on, or if not `is_whole`, empty again. */
void copy_end_load(struct copy *copy, const struct copy_host *host, bool is_whole);
/* A complete copy in memory counts as if it had been loaded just now. */
void copy_offer_memory(struct copy *copy);

/* For a node that serves no more: undoes what a transaction has changed without a decision. */
void copy_stop_for_good(struct copy *copy, const struct copy_host *host);

#endif
