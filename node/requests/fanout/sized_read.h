/*
 * The memory of a large MGET over several slots, whose parts have told their sizes (gather.h). It
 * reserves room for the whole reply before it reads on, so many such reads wait for each other, and
 * evict no more than one does. Then it reads a few parts in each *turn*. One thread: the worker.
 *
 *      │ held: the reply so far │ this turn │ reserved: the later turns │
 *
 * A turn's bytes are in no account here, because a large part reserves its own room.
 */
#ifndef TORC_NODE_REQUESTS_FANOUT_SIZED_READ_H
#define TORC_NODE_REQUESTS_FANOUT_SIZED_READ_H

#include "node/core/ledger.h"
#include "node/requests/machine/keys_by_slot.h"

#include <stddef.h>

struct sized_read {
    struct worker *worker;
    const struct split *split;   /* borrowed until sized_read_destroy */
    struct ledger_waiter waiter; /* the owner sets `resume` and `context` */
    struct reservation reserved;
    size_t held;
    size_t bytes;       /* of the values of all parts */
    size_t local_bytes; /* the memory of those at this node, which should not be evicted */
    size_t turn_end;    /* the first part after the present turn */
    size_t sizes[];     /* by part */
};

/* NULL without memory. */
struct sized_read *sized_read_create(struct worker *worker, const struct split *split);
/* Gives all room back. NULL is allowed. */
void sized_read_destroy(struct sized_read *read);
/* Notes the size of the values of a part. `is_local`: this node has them. */
void sized_read_add(struct sized_read *read, size_t index, bool is_local, size_t bytes);
/* Reserves room for a reply of that size. See ledger_reserve. */
enum room sized_read_reserve(struct sized_read *read, size_t reply_size) TORC_MUST_USE;
/* Call it before parts are started, from `first` on. Returns the first part that must not be. */
size_t sized_read_begin_turn(struct sized_read *read, size_t first);
/* Call it when those parts have replied, with the size of all replies so far. */
void sized_read_end_turn(struct sized_read *read, size_t reply_size);

#endif
