/*
 * Finds the heaviest keys of a stream in fixed memory: weighted Space-Saving (Metwally, Agrawal and
 * El Abbadi 2005). A key with more than 1/SKETCH_KEYS of the weight always has an entry. An entry
 * reports only the weight that its key has added itself, so a light key never looks heavy.
 * Pure; one owner.
 */
#ifndef TORC_NODE_HOTKEYS_KEY_SKETCH_H
#define TORC_NODE_HOTKEYS_KEY_SKETCH_H

#include "base/bytes.h"

#include <stddef.h>
#include <stdint.h>

#define SKETCH_KEYS 16        /* few enough for a linear search */
#define SKETCH_SHARDS 32      /* sketches that split a node's keys by hash */
#define KEY_NAME_SIZE_MAX 256 /* longer names are cut */
#define RANKING_KEYS_MAX 64   /* the largest COUNT of HOTKEYS START, as in Redis */

struct key_name {
    uint16_t database;
    uint16_t size;
    char text[KEY_NAME_SIZE_MAX];
};

void key_name_set(struct key_name *name, unsigned database, struct bytes key);
static inline struct bytes key_name_bytes(const struct key_name *name)
{
    return (struct bytes){name->text, name->size};
}

struct key_sample {
    struct bytes key; /* borrowed */
    uint64_t id;      /* a hash; samples with equal ids count as one key */
    unsigned database;
    uint64_t weight;
};

struct sketch_period {
    uint64_t weight, samples;
};

/* Zeroed: empty. Ids and bounds are arrays of their own, so a search reads four cache lines. */
struct key_sketch {
    size_t count;
    uint64_t ids[SKETCH_KEYS];
    uint64_t bounds[SKETCH_KEYS]; /* own weight plus that of the entries which it replaced */
    struct sketch_entry {
        struct sketch_period current, previous;
        struct key_name name;
    } entries[SKETCH_KEYS];
};

/* The heaviest keys, in falling order. Zeroed: empty. */
struct key_ranking {
    size_t count;
    struct ranked_key {
        uint64_t id;
        uint64_t weight;
        struct key_name name;
    } keys[RANKING_KEYS_MAX];
};

void key_sketch_add(struct key_sketch *sketch, const struct key_sample *sample);
/* Adds each key of `from` as one sample, with its weight in the current period. */
void key_sketch_merge(struct key_sketch *sketch, const struct key_sketch *from);
/* Starts a new period. The sketch covers the current period and the previous one. */
void key_sketch_age(struct key_sketch *sketch);
void key_sketch_clear(struct key_sketch *sketch);
/* Adds the keys that were sampled at least `samples_min` times to the ranking. */
void key_sketch_rank(const struct key_sketch *sketch, uint64_t samples_min,
                     struct key_ranking *ranking);

/* Inserts the key, or adds its weight to the key with the same id. A full ranking drops its
 * lightest key. */
void key_ranking_add(struct key_ranking *ranking, const struct ranked_key *key);

#endif
