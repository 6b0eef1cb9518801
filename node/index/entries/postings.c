#include "node/index/entries/postings.h"

#include "base/error.h"
#include "node/index/vectors/counted.h"

#include <assert.h>
#include <stdbool.h>

#define CAPACITY_MIN 2u

void postings_deinit(struct postings *postings, size_t *memory)
{
    for (uint32_t i = 1; (size_t)i * POSTINGS_CHUNK < postings->count; i++) {
        counted_release(memory, postings->full[i - 1]);
    }
    counted_release(memory, postings->full);
    counted_release(memory, postings->last);
    *postings = (struct postings){0};
}

/* These two return false, and change nothing, if there is no memory. */
static bool resize_last(struct postings *postings, uint32_t capacity, size_t *memory)
{
    uint32_t *last = counted_reallocate(memory, postings->last, capacity * sizeof(*last));
    if (last != NULL) {
        postings->last = last;
        postings->capacity = capacity;
    }
    return last != NULL;
}

static bool resize_full(struct postings *postings, size_t chunks, size_t *memory)
{
    uint32_t **full = counted_reallocate(memory, postings->full, chunks * sizeof(*full));
    if (full != NULL) {
        postings->full = full;
    }
    return full != NULL;
}

/* False if there is no memory. */
static bool begin_chunk(struct postings *postings, size_t *memory)
{
    const size_t chunks = postings->count / POSTINGS_CHUNK;
    uint32_t *last = counted_allocate(memory, CAPACITY_MIN * sizeof(*last));
    if (last == NULL || (chunks > 0 && !resize_full(postings, chunks, memory))) {
        counted_release(memory, last);
        return false;
    }
    if (chunks > 0) {
        postings->full[chunks - 1] = postings->last;
    }
    postings->last = last;
    postings->capacity = CAPACITY_MIN;
    return true;
}

int postings_add(struct postings *postings, uint32_t number, size_t *memory)
{
    const uint32_t at = postings->count % POSTINGS_CHUNK;
    if (at == 0 ? !begin_chunk(postings, memory)
                : at == postings->capacity && !resize_last(postings, 2 * at, memory)) {
        return TORC_ENOMEM;
    }
    postings->last[at] = number;
    postings->count++;
    return 0;
}

/* The last chunk has become empty. */
static void end_chunk(struct postings *postings, size_t *memory)
{
    const size_t chunks = postings->count / POSTINGS_CHUNK;
    counted_release(memory, postings->last);
    postings->last = chunks == 0 ? NULL : postings->full[chunks - 1];
    postings->capacity = chunks == 0 ? 0 : POSTINGS_CHUNK;
    if (chunks > 1) {
        (void)resize_full(postings, chunks - 1, memory);
    } else {
        counted_release(memory, postings->full);
        postings->full = NULL;
    }
}

uint32_t postings_remove(struct postings *postings, uint32_t place, size_t *memory)
{
    assert(place < postings->count);
    const uint32_t left = (postings->count - 1) % POSTINGS_CHUNK;
    const uint32_t moved = postings->last[left];
    *postings_at(postings, place) = moved;
    postings->count--;
    if (left == 0) {
        end_chunk(postings, memory);
    } else if (left <= postings->capacity / 4) {
        (void)resize_last(postings, postings->capacity / 2, memory);
    }
    return moved;
}
