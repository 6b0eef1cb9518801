#include "node/requests/machine/last_reads.h"

#include <stdlib.h>

#define CAPACITY_MIN 32

/* Linear probing; at most half of the entries are used. */
struct last_reads {
    size_t capacity; /* a power of two */
    size_t count;
    struct entry {
        uint64_t hash;
        uint64_t sequence; /* 0 = not used */
    } entries[];
};

/* Where the key is, or where it would go. */
static size_t index_of(const struct last_reads *table, uint64_t hash)
{
    size_t index = hash & (table->capacity - 1);
    while (table->entries[index].sequence != 0 && table->entries[index].hash != hash) {
        index = (index + 1) & (table->capacity - 1);
    }
    return index;
}

static void put(struct last_reads *table, struct entry entry)
{
    struct entry *place = &table->entries[index_of(table, entry.hash)];
    table->count += place->sequence == 0;
    *place = entry;
}

static bool counts(struct entry entry, uint64_t oldest)
{
    return entry.sequence != 0 && entry.sequence >= oldest;
}

/* A table with the entries that still count, and room for as many more. NULL without memory. */
static struct last_reads *rebuild(const struct last_reads *old, uint64_t oldest)
{
    const size_t old_capacity = old == NULL ? 0 : old->capacity;
    size_t count = 0;
    size_t capacity = CAPACITY_MIN;
    for (size_t i = 0; i < old_capacity; i++) {
        count += counts(old->entries[i], oldest);
    }
    while (capacity < 4 * count) {
        capacity *= 2;
    }
    struct last_reads *table = calloc(1, sizeof(*table) + capacity * sizeof(struct entry));
    if (table == NULL) {
        return NULL;
    }
    table->capacity = capacity;
    for (size_t i = 0; i < old_capacity; i++) {
        if (counts(old->entries[i], oldest)) {
            put(table, old->entries[i]);
        }
    }
    return table;
}

bool last_reads_add(struct last_reads **table, uint64_t hash, uint64_t sequence, uint64_t oldest)
{
    if (*table == NULL || 2 * (*table)->count >= (*table)->capacity) {
        struct last_reads *rebuilt = rebuild(*table, oldest);
        if (rebuilt == NULL) {
            return false;
        }
        free(*table);
        *table = rebuilt;
    }
    put(*table, (struct entry){hash, sequence});
    return true;
}

uint64_t last_reads_find(const struct last_reads *table, uint64_t hash)
{
    return table == NULL ? 0 : table->entries[index_of(table, hash)].sequence;
}
