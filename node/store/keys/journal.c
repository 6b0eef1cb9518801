#include "node/store/keys/journal.h"

#include "base/error.h"
#include "node/store/allocate.h"
#include "node/store/keys/databases.h"
#include "node/store/keys/journal_note.h"
#include "node/store/keys/remains.h"
#include "node/store/value_type.h"

#include <stdlib.h>

#define OVERWRITTEN_SIZE_MAX 128 /* of key and value */
#define LOOK_BACK 16             /* notes that are searched for one that makes another needless */

/* A journal holds so much back from the store's total, which all threads write. The journals of
 * most scripts and transactions stay below it. */
#define UNCOUNTED_MAX 1024

/* Zeroed = closed. */
struct keyspace_journal {
    struct note *last;
    size_t memory;     /* that the store has because of the journal */
    size_t counted;    /* the part of it that is in the store's total */
    bool is_savepoint; /* keyspace_savepoint_begin has opened the journal */
    char padding[CACHE_LINE - 3 * sizeof(size_t) - 1];
};
static_assert(sizeof(struct keyspace_journal) == CACHE_LINE, "slots write no common line");

static struct keyspace_journal *journal_of(const struct keyspace *keys)
{
    const struct database *database = keyspace_database(keys);
    return &atomic_load_explicit(&database->journals, memory_order_acquire)[keys->slot];
}

void journal_account(struct keyspace *keys, int64_t delta)
{
    struct keyspace_journal *journal = journal_of(keys);
    journal->memory += (size_t)delta;
    /* Unsigned, so it is also large if the memory has fallen below what is counted. */
    const size_t uncounted = journal->memory - journal->counted;
    if (uncounted > UNCOUNTED_MAX) {
        atomic_fetch_add_explicit(&keyspace_store(keys)->memory, uncounted, memory_order_relaxed);
        journal->counted = journal->memory;
    }
}

/* ---- noting ---- */

static struct note *add_note(struct keyspace *keys, enum note_kind kind, struct bytes key,
                             uint64_t hash, struct bytes data, struct bytes value)
{
    struct keyspace_journal *journal = journal_of(keys);
    /* A command adds a note for each member. They share one copy of the key's name. */
    const struct note *last = journal->last;
    const bool shares_key = last != NULL && last->kind == NOTE_EDIT && last->hash == hash &&
                            bytes_equal(note_key(last), key);
    const struct bytes own_key = shares_key ? NOTE_NOTHING : key;
    struct note *note =
        journal_must(store_allocate(sizeof(*note) + data.size + value.size + own_key.size));
    *note = (struct note){.before = journal->last,
                          .kind = (uint8_t)kind,
                          .key_size = (uint32_t)key.size,
                          .data_size = (uint32_t)data.size,
                          .value_size = (uint32_t)value.size,
                          .hash = hash};
    note->key = shares_key ? last->key : note->bytes + data.size + value.size;
    const struct bytes parts[] = {data, value, own_key};
    char *at = note->bytes;
    for (size_t i = 0; i < 3; i++) {
        if (parts[i].size > 0) {
            memcpy(at, parts[i].data, parts[i].size);
            at += parts[i].size;
        }
    }
    journal->last = note;
    journal_account(keys, (int64_t)store_allocated_size(note));
    return note;
}

/* True if an earlier note brings back all of what the key held, so that no other is needed. */
static bool is_covered(const struct keyspace *keys, struct bytes key, uint64_t hash)
{
    const struct note *note = journal_of(keys)->last;
    for (unsigned i = 0; i < LOOK_BACK && note != NULL; i++, note = note->before) {
        if (note->kind == NOTE_CLEAR) {
            return true;
        }
        if (note->kind == NOTE_RENAME) {
            return false; /* what the key holds now may be another's before */
        }
        if (note->kind == NOTE_SAVEPOINT) {
            return false; /* older notes are not undone with the savepoint */
        }
        if (note->kind <= NOTE_DELETE && note->hash == hash && bytes_equal(note_key(note), key)) {
            return true;
        }
    }
    return false;
}

static void note_object(struct keyspace *keys, struct object *object, uint64_t hash,
                        uint64_t expire_at_ms)
{
    struct note *note = add_note(keys, NOTE_PUT, NOTE_NOTHING, hash, NOTE_NOTHING, NOTE_NOTHING);
    note->object = object;
    note->number = expire_at_ms;
    journal_account(keys, (int64_t)object_memory(object));
}

static void note_absence(struct keyspace *keys, struct bytes key, uint64_t hash)
{
    (void)add_note(keys, NOTE_DELETE, key, hash, NOTE_NOTHING, NOTE_NOTHING);
}

/* Saves the object at that place in a note: a copy if `stays`, else the object itself, which leaves
 * the table. False if there is no object. */
static bool put_aside(struct keyspace *keys, struct place place, uint64_t hash, bool stays)
{
    struct object *object = place_object(place);
    if (object == NULL) {
        return false;
    }
    const uint64_t expire_at_ms = object_expires(object) ? place_expire_at_ms(place) : 0;
    object = stays ? journal_must(object_clone(object)) : keyspace_take_out(keys, place, hash);
    note_object(keys, object, hash, expire_at_ms);
    return true;
}

bool journal_replace(struct keyspace *keys, struct bytes key, uint64_t hash)
{
    if (is_covered(keys, key, hash)) {
        return false;
    }
    /* A short string, such as a counter, is copied and stays in the table. The write then
     * overwrites it in place, which is cheaper than a removal and an insertion. */
    const struct place place = keyspace_place(keys, key, hash);
    const struct object *old = place_object(place);
    const bool stays = old != NULL && object_type(old) == OBJECT_STRING &&
                       key.size + object_stored(old).size <= OVERWRITTEN_SIZE_MAX;
    if (!put_aside(keys, place, hash, stays)) {
        note_absence(keys, key, hash);
    }
    return !stays;
}

bool journal_delete(struct keyspace *keys, struct bytes key, uint64_t hash)
{
    return !is_covered(keys, key, hash) &&
           put_aside(keys, keyspace_place(keys, key, hash), hash, false);
}

void journal_renamed(struct keyspace *keys, struct bytes key, struct bytes to_key)
{
    (void)add_note(keys, NOTE_RENAME, key, 0, to_key, NOTE_NOTHING);
}

void journal_expiry(struct keyspace *keys, struct bytes key, uint64_t hash)
{
    uint64_t expire_at_ms;
    if (!is_covered(keys, key, hash) &&
        keyspace_find_with_expiry(keys, key, hash, &expire_at_ms) != NULL) {
        add_note(keys, NOTE_EXPIRY, key, hash, NOTE_NOTHING, NOTE_NOTHING)->number = expire_at_ms;
    }
}

void journal_clear(struct keyspace *keys)
{
    struct table *table = journal_must(store_allocate(sizeof(*table)));
    table_init(table);
    struct note *note = add_note(keys, NOTE_CLEAR, NOTE_NOTHING, 0, NOTE_NOTHING, NOTE_NOTHING);
    note->table = table;
    note->expiries = keyspace_take_expiry_counts(keys);
    uint64_t before = keys->table.memory;
    table_take(&keys->table, table);
    keyspace_settle(keys, before);
    keyspace_note_filled(keys);
    journal_account(keys, (int64_t)before);
}

const struct object *journal_edit(struct keyspace *keys, struct bytes key, uint64_t hash)
{
    if (is_covered(keys, key, hash)) {
        return NULL;
    }
    uint64_t expire_at_ms;
    const struct object *object = keyspace_find_with_expiry(keys, key, hash, &expire_at_ms);
    if (object == NULL) {
        note_absence(keys, key, hash);
        return NULL;
    }
    if (object_is_outside(object) ||
        (value_type_of(object)->container == NULL && object_memory(object) > JOURNAL_COPY_MAX)) {
        return object;
    }
    note_object(keys, journal_must(object_clone(object)), hash, expire_at_ms);
    return NULL;
}

struct note *journal_add_note(struct keyspace *keys, enum object_type type, unsigned step,
                              struct bytes key, uint64_t hash, struct bytes data,
                              struct bytes value)
{
    struct note *note = add_note(keys, NOTE_EDIT, key, hash, data, value);
    note->type = (uint8_t)type;
    note->step = (uint8_t)step;
    return note;
}

struct note *journal_last(const struct keyspace *keys)
{
    return journal_of(keys)->last;
}

bool journal_has_note(const struct keyspace *keys, enum object_type type, unsigned step,
                      struct bytes key, uint64_t hash)
{
    const struct note *note = journal_of(keys)->last;
    for (unsigned i = 0; i < LOOK_BACK && note != NULL; i++, note = note->before) {
        if (note->kind == NOTE_CLEAR || note->kind == NOTE_RENAME || note->kind == NOTE_SAVEPOINT) {
            return false;
        }
        if (note->hash == hash && bytes_equal(note_key(note), key) &&
            (note->kind <= NOTE_DELETE || note_is(note, type, step))) {
            return note->kind == NOTE_EDIT;
        }
    }
    return false;
}

/* ---- undoing ---- */

static void put_back(struct keyspace *keys, const struct note *note)
{
    (void)keyspace_delete(keys, object_key(note->object), note->hash);
    journal_check(keyspace_insert(keys, note->hash, note->object, note->number));
}

static void put_table_back(struct keyspace *keys, const struct note *note)
{
    keyspace_discard(keys);
    uint64_t before = keys->table.memory;
    table_take(note->table, &keys->table);
    keyspace_settle(keys, before);
    keyspace_add_expiry_counts(keys, note->expiries);
    keyspace_note_filled(keys);
}

static void undo(struct keyspace *keys, struct note *note)
{
    const struct bytes key = note_key(note);
    const struct bytes data = note_data(note);
    switch ((enum note_kind)note->kind) {
    case NOTE_PUT: put_back(keys, note); break;
    case NOTE_DELETE: (void)keyspace_delete(keys, key, note->hash); break;
    case NOTE_RENAME:
        journal_check(keyspace_rename(keys, data, key_hash(data), key, key_hash(key)));
        break;
    case NOTE_EXPIRY:
        journal_check(keyspace_set_expiry(keys, key, note->hash, note->number));
        break;
    case NOTE_CLEAR: put_table_back(keys, note); break;
    case NOTE_EDIT: value_types[note->type]->undo(keys, note); break;
    case NOTE_SAVEPOINT: break;
    }
}

/* Frees the last note, and what it has put aside, unless that is back in the keyspace. The note
 * itself is counted until the end. */
static void pop(struct keyspace *keys, bool undone)
{
    struct keyspace_journal *journal = journal_of(keys);
    struct note *note = journal->last;
    journal->last = note->before;
    if (note->kind == NOTE_PUT) {
        journal_account(keys, -(int64_t)object_memory(note->object));
        if (!undone) {
            store_leave_object(keyspace_store(keys), note->object);
        }
    } else if (note->kind == NOTE_CLEAR) {
        journal_account(keys, -(int64_t)(undone ? keys->table.memory : note->table->memory));
        if (!undone) {
            store_leave_table(keyspace_store(keys), note->table);
        }
        store_release(note->table);
    } else if (note->kind == NOTE_EDIT && value_types[note->type]->release_note != NULL) {
        value_types[note->type]->release_note(keys, note);
    }
    store_release(note);
}

void journal_failed(struct keyspace *keys)
{
    struct note *note = journal_of(keys)->last;
    if (note->kind == NOTE_PUT) {
        keys->journaled = false;
        undo(keys, note);
        keys->journaled = true;
    }
    pop(keys, true);
}

/* ---- life ---- */

int keyspace_journal_begin(struct keyspace *keys)
{
    struct database *database = keyspace_database(keys);
    if (atomic_load_explicit(&database->journals, memory_order_acquire) == NULL) {
        struct keyspace_journal *none = NULL;
        struct keyspace_journal *journals = calloc(SLOT_COUNT, sizeof(*journals));
        if (journals == NULL) {
            return TORC_ENOMEM;
        }
        if (!atomic_compare_exchange_strong(&database->journals, &none, journals)) {
            free(journals); /* another slot's came first */
        }
    }
    assert(!keys->journaled);
    keys->journaled = true;
    return TORC_OK;
}

static void end(struct keyspace *keys, bool undone)
{
    struct keyspace_journal *journal = journal_of(keys);
    keys->journaled = false;
    while (journal->last != NULL) {
        if (undone) {
            undo(keys, journal->last);
        }
        pop(keys, undone);
    }
    if (journal->counted != 0) {
        atomic_fetch_sub_explicit(&keyspace_store(keys)->memory, journal->counted,
                                  memory_order_relaxed);
    }
    *journal = (struct keyspace_journal){0};
}

static void end_all(struct keyspace *keys, bool undone)
{
    struct keyspace *at = &keyspace_store(keys)->first.keyspaces[keys->slot];
    for (; at != NULL; at = keyspace_next(at)) {
        if (at->journaled) {
            end(at, undone);
        }
    }
}

void keyspace_journal_undo(struct keyspace *keys)
{
    end_all(keys, true);
}

void keyspace_journal_end(struct keyspace *keys)
{
    end_all(keys, false);
}

void keyspace_journal_rewind(struct keyspace *all)
{
    assert(all->journaled);
    const size_t before = databases_footprint(all);
    end_all(all, true);
    all->journaled = true;
    const size_t after = databases_footprint(all);
    journal_account(all, before > after ? (int64_t)(before - after) : 0);
}

int keyspace_savepoint_begin(struct keyspace *keys)
{
    if (keys->journaled) {
        (void)add_note(keys, NOTE_SAVEPOINT, NOTE_NOTHING, 0, NOTE_NOTHING, NOTE_NOTHING);
        return TORC_OK;
    }
    const int result = keyspace_journal_begin(keys);
    if (result == TORC_OK) {
        journal_of(keys)->is_savepoint = true;
    }
    return result;
}

void keyspace_savepoint_undo(struct keyspace *keys)
{
    struct keyspace_journal *journal = journal_of(keys);
    if (journal->is_savepoint) {
        end(keys, true);
        return;
    }
    keys->journaled = false;
    while (journal->last->kind != NOTE_SAVEPOINT) {
        undo(keys, journal->last);
        pop(keys, true);
    }
    keys->journaled = true;
}

void keyspace_savepoint_end(struct keyspace *keys)
{
    if (journal_of(keys)->is_savepoint) {
        end(keys, false);
    }
}

size_t keyspace_journal_memory(const struct keyspace *keys)
{
    return keyspace_is_journaled(keys) ? journal_of(keys)->memory : 0;
}
