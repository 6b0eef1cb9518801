/*
 * Builds the batches (batch.h) of a round's steps. They are short-lived and mostly tiny, so all of
 * a round's memory comes from one arena, and is freed at once. One thread at a time.
 */
#ifndef TORC_NODE_TRANSACTIONS_PLAN_STEP_BATCH_H
#define TORC_NODE_TRANSACTIONS_PLAN_STEP_BATCH_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stddef.h>

struct command;

/* Zeroed = empty. */
struct arena {
    struct arena_block *blocks; /* the newest first */
    char *next;                 /* in the block that is being filled */
    size_t room;                /* from `next` on */
    size_t size;                /* of all blocks */
};

/* Aligned for pointers, and valid until arena_deinit. NULL without memory. */
void *arena_allocate(struct arena *arena, size_t size) TORC_MUST_USE;
/* Leaves the arena empty. */
void arena_deinit(struct arena *arena);

/* Zeroed = empty. */
struct step_batch {
    struct batch_entry *first, *last; /* watched keys, then commands */
    size_t key_count, watch_count;
    size_t command_arguments; /* with the count before each command */
    size_t size;              /* the bytes of all arguments */
    unsigned flags;           /* the union of the flags of all commands */
};

/* Adds a command. Arguments of at least `borrowed_min` bytes are borrowed for the life of the
 * arena, and the others are copied. 0, TORC_ETOOBIG, TORC_ENOMEM. */
int step_batch_add(struct step_batch *batch, struct arena *arena, const struct command *command,
                   const struct bytes *argv, size_t argc, size_t borrowed_min) TORC_MUST_USE;
/* Adds a watched key with its encoded state, which are copied. Call it before step_batch_add. 0 or
 * TORC_ENOMEM. */
int step_batch_watch(struct step_batch *batch, struct arena *arena, struct bytes key,
                     struct bytes state) TORC_MUST_USE;
/* The batch as one command, in the arena. NULL without memory. */
struct bytes *step_batch_arguments(const struct step_batch *batch, struct arena *arena,
                                   size_t *argc) TORC_MUST_USE;

#endif
