#include "replication/key_index.h"

#include "base/codec.h"

#include <assert.h>
#include <stdlib.h>
#include <xxhash.h>

#define CAPACITY_MIN 8

void key_index_deinit(struct key_index *index)
{
    free(index->hashes);
    *index = (struct key_index){0};
}

static uint64_t hash_of(struct bytes key)
{
    return XXH3_64bits(key.data, key.size) | UINT64_C(1) << 63;
}

/* The cell that holds the hash, or the free cell where it belongs. */
static uint64_t *find(const struct key_index *index, uint64_t hash)
{
    size_t at = hash % index->capacity;
    while (index->hashes[at] != 0 && index->hashes[at] != hash) {
        at = (at + 1) % index->capacity;
    }
    return &index->hashes[at];
}

static bool grow(struct key_index *index)
{
    struct key_index larger = *index;
    larger.capacity = index->capacity == 0 ? CAPACITY_MIN : 2 * index->capacity;
    larger.hashes = calloc(larger.capacity, sizeof(*larger.hashes));
    if (larger.hashes == NULL) {
        return false;
    }
    for (size_t i = 0; i < index->capacity; i++) {
        if (index->hashes[i] != 0) {
            *find(&larger, index->hashes[i]) = index->hashes[i];
        }
    }
    free(index->hashes);
    *index = larger;
    return true;
}

bool key_index_may_have(struct key_index *index, struct bytes list, struct bytes key)
{
    assert(index->indexed <= list.size);
    while (index->indexed < list.size) {
        if (2 * index->count >= index->capacity && !grow(index)) {
            return true;
        }
        struct reader reader;
        reader_init(&reader, bytes_after(list, index->indexed));
        const uint64_t hash = hash_of(read_bytes32(&reader, SIZE_MAX));
        uint64_t *place = find(index, hash);
        assert(!reader.failed);
        index->count += *place == 0;
        *place = hash;
        index->indexed = list.size - reader_left(&reader);
    }
    return index->count > 0 && *find(index, hash_of(key)) != 0;
}
