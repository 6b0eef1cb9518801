/*
 * The numbers of the entries that have one tag or word, in no order. Each entry remembers its place
 * in the list, so adding and removing take constant time, also for a tag that all keys have.
 *
 *      full  ──► [ chunk | chunk | ... ]      POSTINGS_CHUNK numbers each
 *      last  ──► the remaining numbers        at least one; grows and shrinks
 *
 * Zeroed = empty, and an empty list has nothing allocated. Pure; the owner guards it.
 */
#ifndef TORC_NODE_INDEX_ENTRIES_POSTINGS_H
#define TORC_NODE_INDEX_ENTRIES_POSTINGS_H

#include "base/attributes.h"

#include <stddef.h>
#include <stdint.h>

#define POSTINGS_CHUNK 1024u

struct postings {
    uint32_t **full;
    uint32_t *last;
    uint32_t count;
    uint32_t capacity; /* of `last` */
};

/* `memory` is the owner's sum of allocated bytes. */
void postings_deinit(struct postings *postings, size_t *memory);
/* The number's place is the count before. 0 or TORC_ENOMEM. */
int postings_add(struct postings *postings, uint32_t number, size_t *memory) TORC_MUST_USE;
/* The last number of the list takes the place of the removed number, and is returned. */
uint32_t postings_remove(struct postings *postings, uint32_t place, size_t *memory);

/* `place` is below the count. The numbers after it are adjacent up to the end of its chunk. */
static inline uint32_t *postings_at(const struct postings *postings, uint32_t place)
{
    const uint32_t chunk = place / POSTINGS_CHUNK;
    return (chunk == (postings->count - 1) / POSTINGS_CHUNK ? postings->last
                                                            : postings->full[chunk]) +
           place % POSTINGS_CHUNK;
}

#endif
