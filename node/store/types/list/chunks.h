/*
 * A large list: runs of elements of up to 8 KiB each, and an index of them. Adding and removing is
 * cheap at both ends. To find a place in the middle, the counts in the index are added up. The
 * counts are adjacent in memory, so that a list of half a gigabyte is searched in some tens of
 * microseconds, and only the chunk with the value is touched. Internal to the store. The caller
 * holds the slot's lock, and accounts for `memory`, which may change even when a function fails.
 *
 *      index    |  free  | run, run, run, ... , run |  free  |         32 bytes each
 *                           │    │
 *                           ▼    ▼
 *                       values  values                                see element.h
 *
 * No run is empty. A value that is longer than CHUNK_SIZE has a block of its own. The other blocks
 * grow and shrink with their runs, by the allocator's size classes. The longer the list, the larger
 * the steps: from 128 KiB on, a new block has CHUNK_SIZE at once. A block shrinks to its run when
 * the next one is begun.
 */
#ifndef TORC_NODE_STORE_TYPES_LIST_CHUNKS_H
#define TORC_NODE_STORE_TYPES_LIST_CHUNKS_H

#include "base/attributes.h"
#include "node/store/freeing.h"
#include "node/store/types/element.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CHUNK_SIZE 8192u /* as Redis (list-max-listpack-size -2); a size class of the allocator */

struct chunk {
    struct packed run;
    uint32_t text_size; /* of its values: see element.h */
};

struct chunks {
    size_t count;        /* values */
    size_t size;         /* that the values take in runs */
    size_t text_size;    /* of all values */
    size_t memory;       /* bytes allocated, with this struct */
    uint32_t largest;    /* see struct container_type */
    struct chunk *index; /* has `capacity` places; NULL if that is 0 */
    size_t capacity;
    size_t first;  /* the first place in use */
    size_t length; /* places in use */
};

/* Where a value is, or would be. */
struct chunk_place {
    size_t chunk;    /* counted from `first` */
    uint32_t inside; /* index of the value in its run; after the last value: the run's count */
};

static inline struct packed *chunks_at(const struct chunks *chunks, size_t chunk)
{
    return &chunks->index[chunks->first + chunk].run;
}

/* An empty list. NULL if there is no memory. */
struct chunks *chunks_create(void);
void chunks_destroy(struct chunks *chunks);                            /* NULL is allowed */
bool chunks_free_some(struct chunks *chunks, struct freeing *freeing); /* see freeing.h */
struct chunks *chunks_clone(const struct chunks *chunks);              /* NULL without memory */

/* The place of the value with that index. For the count, the place after the last value. The list
 * must not be empty. */
struct chunk_place chunks_place(const struct chunks *chunks, size_t index);

/* Inserts a value before the one with that index, or at the end if `index` is the count. The value
 * must not be part of the list. 0 or TORC_ENOMEM (the values are unchanged). */
int chunks_insert(struct chunks *chunks, size_t index, const struct element *value) TORC_MUST_USE;
/* Appends the values of a run of at most CHUNK_SIZE. 0 or TORC_ENOMEM (as above). */
int chunks_append_run(struct chunks *chunks, const struct packed *run) TORC_MUST_USE;
/* Replaces a value; `index` must be below the count. 0 or TORC_ENOMEM (as above). */
int chunks_replace(struct chunks *chunks, size_t index, const struct element *value) TORC_MUST_USE;
/* Removes `count` values from `index` on; all of them must exist. */
void chunks_remove(struct chunks *chunks, size_t index, size_t count);
/* Removes at most `limit` values that match `wanted`: the first ones, or the last ones. Returns how
 * many. */
size_t chunks_remove_equal(struct chunks *chunks, const struct element *wanted, bool last_ones,
                           size_t limit);

#endif
