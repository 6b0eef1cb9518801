#include "node/hotkeys/key_sketch.h"

#include <string.h>

void key_name_set(struct key_name *name, unsigned database, struct bytes key)
{
    name->database = (uint16_t)database;
    name->size = (uint16_t)(key.size < KEY_NAME_SIZE_MAX ? key.size : KEY_NAME_SIZE_MAX);
    if (name->size > 0) {
        memcpy(name->text, key.data, name->size);
    }
}

/* Returns a free entry, or else the one with the lowest bound. The new key inherits that bound. */
static size_t claim_entry(struct key_sketch *sketch)
{
    if (sketch->count < SKETCH_KEYS) {
        sketch->bounds[sketch->count] = 0;
        return sketch->count++;
    }
    size_t lowest = 0;
    for (size_t i = 1; i < SKETCH_KEYS; i++) {
        lowest = sketch->bounds[i] < sketch->bounds[lowest] ? i : lowest;
    }
    return lowest;
}

void key_sketch_add(struct key_sketch *sketch, const struct key_sample *sample)
{
    size_t at = 0;
    while (at < sketch->count && sketch->ids[at] != sample->id) {
        at++;
    }
    if (at == sketch->count) {
        at = claim_entry(sketch);
        sketch->ids[at] = sample->id;
        sketch->entries[at].current = sketch->entries[at].previous = (struct sketch_period){0};
        key_name_set(&sketch->entries[at].name, sample->database, sample->key);
    }
    sketch->bounds[at] += sample->weight;
    sketch->entries[at].current.weight += sample->weight;
    sketch->entries[at].current.samples++;
}

void key_sketch_merge(struct key_sketch *sketch, const struct key_sketch *from)
{
    for (size_t i = 0; i < from->count; i++) {
        const struct sketch_entry *entry = &from->entries[i];
        key_sketch_add(sketch, &(struct key_sample){.key = key_name_bytes(&entry->name),
                                                    .id = from->ids[i],
                                                    .database = entry->name.database,
                                                    .weight = entry->current.weight});
    }
}

void key_sketch_age(struct key_sketch *sketch)
{
    for (size_t i = 0; i < sketch->count; i++) {
        struct sketch_entry *entry = &sketch->entries[i];
        sketch->bounds[i] = entry->current.weight;
        entry->previous = entry->current;
        entry->current = (struct sketch_period){0};
    }
}

void key_sketch_clear(struct key_sketch *sketch)
{
    sketch->count = 0;
}

void key_sketch_rank(const struct key_sketch *sketch, uint64_t samples_min,
                     struct key_ranking *ranking)
{
    for (size_t i = 0; i < sketch->count; i++) {
        const struct sketch_entry *entry = &sketch->entries[i];
        if (entry->current.samples + entry->previous.samples >= samples_min) {
            const struct ranked_key key = {.id = sketch->ids[i],
                                           .weight = entry->current.weight + entry->previous.weight,
                                           .name = entry->name};
            key_ranking_add(ranking, &key);
        }
    }
}

void key_ranking_add(struct key_ranking *ranking, const struct ranked_key *key)
{
    struct ranked_key *keys = ranking->keys;
    uint64_t weight = key->weight;
    size_t at = 0;
    while (at < ranking->count && keys[at].id != key->id) {
        at++;
    }
    if (at < ranking->count) {
        weight = keys[at].weight > UINT64_MAX - weight ? UINT64_MAX : keys[at].weight + weight;
    } else if (at < RANKING_KEYS_MAX) {
        ranking->count++;
    } else if (weight > keys[at - 1].weight) {
        at--;
    } else {
        return;
    }
    for (; at > 0 && keys[at - 1].weight < weight; at--) {
        keys[at] = keys[at - 1];
    }
    keys[at] = *key;
    keys[at].weight = weight;
}
