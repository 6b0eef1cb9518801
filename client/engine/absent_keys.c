#include "client/engine/absent_keys.h"

#include "client/rules/limits.h"

#include <assert.h>
#include <stdlib.h>
#include <xxhash.h>

/* Any of so many places in a row may hold a key. */
#define PLACES 8

struct absent_key {
    XXH128_hash_t hash;
    uint64_t until_ms; /* 0 = the place is free */
};

static_assert(ABSENT_KEYS_MAX % PLACES == 0, "the last row is whole");

static struct absent_key *row_of(const struct absent_keys *keys, XXH128_hash_t hash)
{
    return &keys->items[hash.low64 % (ABSENT_KEYS_MAX / PLACES) * PLACES];
}

static struct absent_key *find(const struct absent_keys *keys, struct bytes key)
{
    if (keys->items == NULL) {
        return NULL;
    }
    const XXH128_hash_t hash = XXH3_128bits(key.data, key.size);
    struct absent_key *row = row_of(keys, hash);
    for (size_t i = 0; i < PLACES; i++) {
        if (row[i].until_ms > 0 && XXH128_isEqual(row[i].hash, hash)) {
            return &row[i];
        }
    }
    return NULL;
}

void absent_keys_add(struct absent_keys *keys, struct bytes key, uint64_t now_ms, uint64_t until_ms)
{
    if (until_ms <= now_ms) {
        return;
    }
    if (keys->items == NULL) {
        keys->items = calloc(ABSENT_KEYS_MAX, sizeof(*keys->items));
        if (keys->items == NULL) {
            return;
        }
    }
    struct absent_key *place = find(keys, key);
    const XXH128_hash_t hash = XXH3_128bits(key.data, key.size);
    if (place == NULL) {
        struct absent_key *row = row_of(keys, hash);
        place = row;
        for (size_t i = 1; i < PLACES; i++) {
            place = row[i].until_ms < place->until_ms ? &row[i] : place;
        }
    }
    *place = (struct absent_key){hash, until_ms};
}

bool absent_keys_has(const struct absent_keys *keys, struct bytes key, uint64_t now_ms)
{
    const struct absent_key *found = find(keys, key);
    return found != NULL && now_ms < found->until_ms;
}

void absent_keys_forget(struct absent_keys *keys, struct bytes key)
{
    struct absent_key *found = find(keys, key);
    if (found != NULL) {
        found->until_ms = 0;
    }
}

void absent_keys_deinit(struct absent_keys *keys)
{
    free(keys->items);
    *keys = (struct absent_keys){0};
}
