#include "node/store/keys/databases.h"

#include "base/error.h"
#include "node/store/keys/journal.h"
#include "node/store/keys/keyspace.h"

#include <stdlib.h>

#define PLACE_MASK (((uint64_t)1 << DATABASE_SHIFT) - 1)

static_assert(TABLE_CURSOR_MAX == PLACE_MASK, "a cursor has room for a database above it");
static_assert(DATABASES_MAX <= 1 << (64 - DATABASE_SHIFT), "which has so many bits");

static struct database *database_at(const struct store *store, unsigned number)
{
    return atomic_load_explicit(&store->databases[number], memory_order_acquire);
}

/* Creates a database, unless another thread does at the same time. NULL without memory. */
static struct database *create(struct store *store, unsigned number)
{
    struct database *none = NULL;
    struct database *created = aligned_alloc(CACHE_LINE, database_size(store->slot_count));
    if (created == NULL) {
        return NULL;
    }
    database_init(created, store, number);
    /* Raise the count before publishing the database: a thread that finds the database must also
     * reach it by keyspace_next. Otherwise undoing a transaction would miss this database, and
     * leave the writes and the journal in it. */
    unsigned count = atomic_load(&store->database_count);
    while (count <= number &&
           !atomic_compare_exchange_weak(&store->database_count, &count, number + 1)) {
    }
    if (!atomic_compare_exchange_strong(&store->databases[number], &none, created)) {
        free(created);
        return none;
    }
    return created;
}

struct keyspace *keyspace_in(struct keyspace *keys, unsigned database)
{
    struct store *store = keyspace_store(keys);
    assert(database < DATABASES_MAX);
    struct database *found = database_at(store, database);
    found = found != NULL ? found : create(store, database);
    if (found == NULL) {
        return NULL;
    }
    struct keyspace *there = &found->keyspaces[keys->slot];
    bool must_journal = keys->journaled && !there->journaled;
    return must_journal && keyspace_journal_begin(there) != TORC_OK ? NULL : there;
}

struct keyspace *keyspace_find_in(struct keyspace *keys, unsigned database)
{
    struct database *found =
        database < DATABASES_MAX ? database_at(keyspace_store(keys), database) : NULL;
    return found == NULL ? NULL : &found->keyspaces[keys->slot];
}

unsigned keyspace_number(const struct keyspace *keys)
{
    return keyspace_database(keys)->number;
}

struct keyspace *keyspace_next(struct keyspace *keys)
{
    const struct store *store = keyspace_store(keys);
    unsigned count = atomic_load_explicit(&store->database_count, memory_order_acquire);
    for (unsigned i = keyspace_number(keys) + 1; i < count; i++) {
        struct database *database = database_at(store, i);
        if (database != NULL) {
            return &database->keyspaces[keys->slot];
        }
    }
    return NULL;
}

size_t databases_count(struct keyspace *all)
{
    size_t count = 0;
    for (struct keyspace *keys = all; keys != NULL; keys = keyspace_next(keys)) {
        count += keyspace_count(keys);
    }
    return count;
}

size_t databases_memory(struct keyspace *all)
{
    size_t memory = 0;
    for (struct keyspace *keys = all; keys != NULL; keys = keyspace_next(keys)) {
        memory += keyspace_memory(keys);
    }
    return memory;
}

size_t databases_footprint(struct keyspace *all)
{
    size_t memory = 0;
    for (struct keyspace *keys = all; keys != NULL; keys = keyspace_next(keys)) {
        memory += keyspace_memory(keys) + keyspace_journal_memory(keys);
    }
    return memory;
}

void databases_discard(struct keyspace *all)
{
    for (struct keyspace *keys = all; keys != NULL; keys = keyspace_next(keys)) {
        keyspace_discard(keys);
    }
}

/* ---- from one to another ---- */

/* Takes all keys out. Returns how many of them expire. */
static struct expiry_counts take_all(struct keyspace *keys, struct table *to)
{
    keyspace_will_change_all(keys);
    const uint64_t before = keys->table.memory;
    const struct expiry_counts expiries = keyspace_take_expiry_counts(keys);
    table_init(to);
    table_take(&keys->table, to);
    keyspace_settle(keys, before);
    keyspace_note_filled(keys);
    return expiries;
}

/* Puts them into an empty keyspace. */
static void put_all(struct keyspace *keys, struct table *from, struct expiry_counts expiries)
{
    const uint64_t before = keys->table.memory;
    table_take(from, &keys->table);
    keyspace_add_expiry_counts(keys, expiries);
    keyspace_settle(keys, before);
    keyspace_note_filled(keys);
}

void keyspace_swap(struct keyspace *a, struct keyspace *b)
{
    struct table of_a;
    struct table of_b;
    assert(a != b && !a->journaled && !b->journaled);
    const struct expiry_counts expiries_a = take_all(a, &of_a);
    const struct expiry_counts expiries_b = take_all(b, &of_b);
    put_all(a, &of_b, expiries_b);
    put_all(b, &of_a, expiries_a);
}

int keyspace_move(struct keyspace *from, struct bytes key, uint64_t hash, struct keyspace *to)
{
    struct place place = keyspace_place(from, key, hash);
    if (place.at == SEGMENT_NOT_FOUND) {
        return TORC_ENOTFOUND;
    }
    keyspace_will_change(from, key, hash);
    keyspace_will_change(to, key, hash);
    if (keyspace_is_journaled(from) || keyspace_is_journaled(to)) {
        int result = keyspace_copy(from, key, hash, to, key, hash);
        if (result == TORC_OK) {
            (void)keyspace_delete(from, key, hash);
        }
        return result;
    }
    const uint64_t expire_at_ms =
        object_expires(place_object(place)) ? place_expire_at_ms(place) : 0;
    struct object *object = keyspace_take_out(from, place, hash);
    int result = keyspace_insert(to, hash, object, expire_at_ms);
    if (result != TORC_OK && keyspace_insert(from, hash, object, expire_at_ms) != TORC_OK) {
        abort(); /* its place was free a moment ago */
    }
    keyspace_give_room(from, hash);
    return result;
}

/* ---- scans ---- */

static bool is_in(const struct keyspace *keys, uint64_t cursor)
{
    return keyspace_number(keys) == cursor >> DATABASE_SHIFT;
}

struct keyspace *databases_at(struct keyspace *all, uint64_t cursor, uint64_t *place)
{
    const unsigned number = (unsigned)(cursor >> DATABASE_SHIFT);
    struct keyspace *keys = all;
    while (keys != NULL && keyspace_number(keys) < number) {
        keys = keyspace_next(keys);
    }
    *place = keys != NULL && is_in(keys, cursor) ? cursor & PLACE_MASK : 0;
    return keys;
}

uint64_t databases_cursor(struct keyspace *keys, uint64_t next)
{
    if (next != 0) {
        return (uint64_t)keyspace_number(keys) << DATABASE_SHIFT | next;
    }
    do {
        keys = keyspace_next(keys);
    } while (keys != NULL && keyspace_count(keys) == 0);
    return keys == NULL ? 0 : (uint64_t)keyspace_number(keys) << DATABASE_SHIFT;
}

/* ---- digests ---- */

struct digest_place databases_digest_end(struct keyspace *all, struct digest_place from,
                                         size_t budget)
{
    struct digest_place begin = {0, 0};
    struct keyspace *keys = databases_at(all, from.key, &begin.key);
    if (keys == NULL) {
        return (struct digest_place){0, 0};
    }
    begin.part = is_in(keys, from.key) ? from.part : 0;
    const struct digest_place end = keyspace_digest_end(keys, begin, budget);
    if (end.part != 0) {
        return (struct digest_place){from.key, end.part};
    }
    if (end.key == 0 && begin.part != 0 && keyspace_next(keys) != NULL) {
        return (struct digest_place){from.key + 1, 0}; /* the next database begins there */
    }
    return (struct digest_place){databases_cursor(keys, end.key), 0};
}

void databases_digest_range(struct keyspace *all, struct digest_place from, struct digest_place to,
                            struct keyspace_digest *out)
{
    const bool within = from.part != 0 || to.part != 0;
    const bool to_end = to.key == 0 && to.part == 0;
    struct digest_place begin = {0, from.part};
    struct keyspace *keys = databases_at(all, from.key, &begin.key);
    *out = (struct keyspace_digest){0};
    while (keys != NULL && (!within || is_in(keys, from.key))) {
        const uint64_t number = keyspace_number(keys);
        const bool last = !to_end && number >= to.key >> DATABASE_SHIFT;
        struct digest_place end = {0, to.part};
        if (last && !within) {
            end.key = is_in(keys, to.key) ? to.key & PLACE_MASK : 0;
            if (end.key == 0) {
                return; /* the range ends before this database */
            }
        }
        struct keyspace_digest found;
        keyspace_digest_range(keys, begin, end, &found);
        out->count += found.count;
        out->sum += found.sum * (2 * number + 1); /* the same key elsewhere is another */
        keys = last || within ? NULL : keyspace_next(keys);
        begin = (struct digest_place){0, 0};
    }
}
