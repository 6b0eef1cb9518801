#include "node/store/journal.h"

#include "base/error.h"
#include "node/store/allocate.h"
#include "node/store/databases.h"
#include "node/store/hash.h"
#include "node/store/remains.h"
#include "node/store/set.h"
#include "node/store/stream_form.h"
#include "node/store/stream_groups_undo.h"

#include <stdlib.h>

#define COPIED_SIZE_MAX 4096 /* a larger value is not copied as a whole */
#define LOOK_BACK 16         /* notes that are searched for one that makes another needless */

/* What undoes a change. */
enum note_kind {
    NOTE_PUT,          /* put `object` under its key, whatever that holds */
    NOTE_DELETE,       /* delete the key */
    NOTE_RENAME,       /* give the key `data` the name `key` */
    NOTE_EXPIRY,       /* the key expires at `number` */
    NOTE_CLEAR,        /* put all keys of `table` back, instead of those that are there */
    NOTE_TEXT,         /* the string is `number` bytes long, and has `data` at `from` */
    NOTE_LIST_REMOVE,  /* `number` values from `from` on */
    NOTE_LIST_INSERT,  /* `data` at `from` */
    NOTE_LIST_REPLACE, /* that at `from` by `data` */
    NOTE_HASH_SET,     /* the field `data` to `value`, with the expiry `number` */
    NOTE_HASH_REMOVE,
    NOTE_SET_ADD, /* the member `data` */
    NOTE_SET_REMOVE,
    NOTE_ZSET_ADD, /* the member `data` with `score` */
    NOTE_ZSET_REMOVE,
    NOTE_STREAM_ADD, /* the entry `data` with the id `number`-`from` */
    NOTE_STREAM_REMOVE,
    NOTE_STREAM_STATE,  /* `data`, a struct stream_state */
    NOTE_STREAM_GROUPS, /* `groups` */
    NOTE_STREAM_UNDO,   /* `undo`, of which `number` bytes are accounted for */
};

/* What a stream has beside entries and groups. */
struct stream_state {
    struct stream_id last_id, max_deleted_id;
    uint64_t entries_added;
};

struct note {
    struct note *before;
    uint8_t kind;
    uint32_t key_size, data_size, value_size;
    uint64_t hash;
    union {
        uint64_t number;
        double score;
        struct expiry_counts expiries;
    };
    union {
        size_t from;
        struct object *object;
        struct table *table;
        struct groups *groups;
        struct buf *undo;
    };
    char bytes[]; /* key, data, value */
};

struct keyspace_journal {
    struct note *last;
    size_t memory; /* that is in the store's memory because of the journal */
};

/* Without memory for a note, the change could not be undone, and copies would differ. */
static void *must(void *allocated)
{
    if (allocated == NULL) {
        abort();
    }
    return allocated;
}

static struct keyspace_journal *journal_of(const struct keyspace *keys)
{
    const struct database *database = keyspace_database(keys);
    return atomic_load_explicit(&database->journals, memory_order_acquire)[keys->slot];
}

static void account(struct keyspace *keys, int64_t delta)
{
    journal_of(keys)->memory += (size_t)delta;
    atomic_fetch_add_explicit(&keyspace_store(keys)->memory, (size_t)delta, memory_order_relaxed);
}

/* ---- noting ---- */

static struct note *add_note(struct keyspace *keys, enum note_kind kind, struct bytes key,
                             uint64_t hash, struct bytes data, struct bytes value)
{
    struct keyspace_journal *journal = journal_of(keys);
    struct note *note = must(store_allocate(sizeof(*note) + key.size + data.size + value.size));
    *note = (struct note){.before = journal->last,
                          .kind = (uint8_t)kind,
                          .key_size = (uint32_t)key.size,
                          .data_size = (uint32_t)data.size,
                          .value_size = (uint32_t)value.size,
                          .hash = hash};
    const struct bytes parts[] = {key, data, value};
    char *at = note->bytes;
    for (size_t i = 0; i < 3; i++) {
        if (parts[i].size > 0) {
            memcpy(at, parts[i].data, parts[i].size);
            at += parts[i].size;
        }
    }
    journal->last = note;
    account(keys, (int64_t)store_allocated_size(note));
    return note;
}

static const struct bytes nothing = {NULL, 0};

static struct bytes note_key(const struct note *note)
{
    return note->kind == NOTE_PUT ? object_key(note->object)
                                  : (struct bytes){note->bytes, note->key_size};
}

static struct bytes note_data(const struct note *note)
{
    return (struct bytes){note->bytes + note->key_size, note->data_size};
}

static struct bytes note_value(const struct note *note)
{
    return (struct bytes){note->bytes + note->key_size + note->data_size, note->value_size};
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
        if (note->kind <= NOTE_DELETE && note->hash == hash && bytes_equal(note_key(note), key)) {
            return true;
        }
    }
    return false;
}

static void note_object(struct keyspace *keys, struct object *object, uint64_t hash,
                        uint64_t expire_at_ms)
{
    struct note *note = add_note(keys, NOTE_PUT, nothing, hash, nothing, nothing);
    note->object = object;
    note->number = expire_at_ms;
    account(keys, (int64_t)object_memory(object));
}

static void note_absence(struct keyspace *keys, struct bytes key, uint64_t hash)
{
    (void)add_note(keys, NOTE_DELETE, key, hash, nothing, nothing);
}

/* Takes out what the key holds. False if it is absent. */
static bool take(struct keyspace *keys, struct bytes key, uint64_t hash)
{
    uint64_t expire_at_ms;
    struct object *object = keyspace_find_with_expiry(keys, key, hash, &expire_at_ms);
    if (object == NULL) {
        return false;
    }
    keyspace_take_out(keys, keyspace_place(keys, key, hash), hash);
    note_object(keys, object, hash, expire_at_ms);
    return true;
}

bool journal_replace(struct keyspace *keys, struct bytes key, uint64_t hash)
{
    if (is_covered(keys, key, hash)) {
        return false;
    }
    if (!take(keys, key, hash)) {
        note_absence(keys, key, hash);
    }
    return true;
}

bool journal_delete(struct keyspace *keys, struct bytes key, uint64_t hash)
{
    return !is_covered(keys, key, hash) && take(keys, key, hash);
}

void journal_renamed(struct keyspace *keys, struct bytes key, struct bytes to_key)
{
    (void)add_note(keys, NOTE_RENAME, key, 0, to_key, nothing);
}

void journal_expiry(struct keyspace *keys, struct bytes key, uint64_t hash)
{
    uint64_t expire_at_ms;
    if (!is_covered(keys, key, hash) &&
        keyspace_find_with_expiry(keys, key, hash, &expire_at_ms) != NULL) {
        add_note(keys, NOTE_EXPIRY, key, hash, nothing, nothing)->number = expire_at_ms;
    }
}

void journal_clear(struct keyspace *keys)
{
    struct table *table = must(store_allocate(sizeof(*table)));
    table_init(table);
    struct note *note = add_note(keys, NOTE_CLEAR, nothing, 0, nothing, nothing);
    note->table = table;
    note->expiries = keyspace_take_expiry_counts(keys);
    uint64_t before = keys->table.memory;
    table_take(&keys->table, table);
    keyspace_settle(keys, before);
    keyspace_note_filled(keys);
    account(keys, (int64_t)before);
}

/* The object if its elements have to be noted one by one. Otherwise NULL: it was copied, or nothing
 * needs to be noted. */
static const struct object *edit(struct keyspace *keys, struct bytes key, uint64_t hash)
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
        (object_type(object) == OBJECT_STRING && object_memory(object) > COPIED_SIZE_MAX)) {
        return object;
    }
    note_object(keys, must(object_clone(object)), hash, expire_at_ms);
    return NULL;
}

void journal_text(struct keyspace *keys, struct bytes key, uint64_t hash, size_t size, size_t from,
                  size_t count)
{
    const struct object *object = edit(keys, key, hash);
    if (object != NULL && object_type(object) == OBJECT_STRING) {
        char scratch[OBJECT_SCRATCH_SIZE];
        struct bytes text = object_string(object, scratch);
        from = from < text.size ? from : text.size;
        if (size < text.size) { /* what is cut off has to come back */
            from = from < size ? from : size;
            count = text.size;
        }
        count = count < text.size - from ? count : text.size - from;
        struct note *note =
            add_note(keys, NOTE_TEXT, key, hash, (struct bytes){text.data + from, count}, nothing);
        note->number = text.size;
        note->from = from;
    }
}

static struct note *note_list(struct keyspace *keys, enum note_kind kind, struct bytes key,
                              uint64_t hash, size_t from, struct bytes value)
{
    struct note *note = add_note(keys, kind, key, hash, value, nothing);
    note->from = from;
    note->number = 1;
    return note;
}

bool journal_list_insert(struct keyspace *keys, struct bytes key, uint64_t hash, size_t index,
                         size_t count)
{
    if (edit(keys, key, hash) == NULL) {
        return false;
    }
    note_list(keys, NOTE_LIST_REMOVE, key, hash, index, nothing)->number = count;
    return true;
}

void journal_list_replace(struct keyspace *keys, struct bytes key, uint64_t hash, size_t index)
{
    const struct object *list = edit(keys, key, hash);
    if (list != NULL) {
        struct list_cursor cursor;
        struct bytes value = nothing;
        list_cursor_init(&cursor, list, index, LIST_TAIL);
        if (list_next(&cursor, &value)) {
            note_list(keys, NOTE_LIST_REPLACE, key, hash, index, value);
        }
    }
}

void journal_list_remove(struct keyspace *keys, struct bytes key, uint64_t hash, size_t index,
                         size_t count)
{
    const struct object *list = edit(keys, key, hash);
    if (list == NULL || count == list_count(list)) {
        return; /* all of it: the list is deleted */
    }
    struct list_cursor cursor;
    struct bytes value;
    list_cursor_init(&cursor, list, index, LIST_TAIL);
    for (size_t i = 0; i < count && list_next(&cursor, &value); i++) {
        /* The last note is undone first: each value goes in front of those that were behind it. */
        note_list(keys, NOTE_LIST_INSERT, key, hash, index, value);
    }
}

void journal_list_remove_equal(struct keyspace *keys, struct bytes key, uint64_t hash,
                               struct bytes value, enum list_end from, size_t limit)
{
    const struct object *list = edit(keys, key, hash);
    if (list == NULL) {
        return;
    }
    const size_t count = list_count(list);
    const bool up = from == LIST_HEAD;
    struct list_cursor cursor;
    struct bytes at;
    list_cursor_init(&cursor, list, up ? 0 : count - 1, up ? LIST_TAIL : LIST_HEAD);
    size_t found = 0;
    for (size_t i = 0; found < limit && list_next(&cursor, &at); i++) {
        if (bytes_equal(at, value)) {
            /* Where it belongs once all that are noted later are back: from the head those behind
             * it, from the tail those in front of it. */
            size_t index = up ? i - found : count - 1 - i;
            note_list(keys, NOTE_LIST_INSERT, key, hash, index, value);
            found++;
        }
    }
}

void journal_hash_field(struct keyspace *keys, struct bytes key, uint64_t hash, struct bytes field)
{
    const struct object *object = edit(keys, key, hash);
    if (object != NULL && object_type(object) == OBJECT_HASH) {
        struct hash_field old = {0};
        enum note_kind kind = hash_find(object, field, &old) ? NOTE_HASH_SET : NOTE_HASH_REMOVE;
        add_note(keys, kind, key, hash, field, old.value)->number = old.expire_at_ms;
    }
}

void journal_set_member(struct keyspace *keys, struct bytes key, uint64_t hash, struct bytes member)
{
    const struct object *set = edit(keys, key, hash);
    if (set != NULL && object_type(set) == OBJECT_SET) {
        enum note_kind kind = set_has(set, member) ? NOTE_SET_ADD : NOTE_SET_REMOVE;
        (void)add_note(keys, kind, key, hash, member, nothing);
    }
}

void journal_zset_add(struct keyspace *keys, struct bytes key, uint64_t hash,
                      const struct zset_change *change)
{
    const struct object *zset = edit(keys, key, hash);
    for (size_t i = 0; zset != NULL && i < change->count; i++) {
        double score = 0;
        struct bytes member = change->entries[i].member;
        bool present = zset_score(zset, member, &score);
        add_note(keys, present ? NOTE_ZSET_ADD : NOTE_ZSET_REMOVE, key, hash, member, nothing)
            ->score = score;
    }
}

void journal_zset_remove(struct keyspace *keys, struct bytes key, uint64_t hash, size_t rank,
                         size_t count)
{
    const struct object *zset = edit(keys, key, hash);
    if (zset == NULL || count == zset_count(zset)) {
        return; /* all of it: the set is deleted */
    }
    struct zset_cursor cursor;
    struct zset_entry entry;
    zset_cursor_init(&cursor, zset, rank, false);
    for (size_t i = 0; i < count && zset_next(&cursor, &entry); i++) {
        add_note(keys, NOTE_ZSET_ADD, key, hash, entry.member, nothing)->score = entry.score;
    }
}

/* ---- noting streams ---- */

static void note_state(struct keyspace *keys, struct bytes key, uint64_t hash,
                       const struct object *object)
{
    const struct stream *stream = object_stream(object);
    const struct stream_state state = {stream->last_id, stream->max_deleted_id,
                                       stream->entries_added};
    (void)add_note(keys, NOTE_STREAM_STATE, key, hash,
                   (struct bytes){(const char *)&state, sizeof(state)}, nothing);
}

static struct note *note_entry(struct keyspace *keys, enum note_kind kind, struct bytes key,
                               uint64_t hash, struct stream_id id, struct bytes data)
{
    struct note *note = add_note(keys, kind, key, hash, data, nothing);
    note->number = id.ms;
    note->from = id.seq;
    return note;
}

/* The frame of an entry alone: it has its fields. */
static struct entry_frame frame_alone(struct stream_id id)
{
    return (struct entry_frame){.base = id};
}

static void note_removed(struct keyspace *keys, struct bytes key, uint64_t hash,
                         const struct stream_entry *entry)
{
    const struct entry_frame frame = frame_alone(entry->id);
    const struct entry_draft draft = entry_draft_of(entry);
    bool own;
    const size_t size = entry_size(&frame, &draft, &own);
    char *bytes = must(store_allocate(size));
    entry_write(&frame, &draft, own, bytes);
    note_entry(keys, NOTE_STREAM_ADD, key, hash, entry->id, (struct bytes){bytes, size});
    store_release(bytes);
}

void journal_stream_add(struct keyspace *keys, struct bytes key, uint64_t hash, struct stream_id id)
{
    const struct object *object = edit(keys, key, hash);
    if (object != NULL) {
        note_state(keys, key, hash, object);
        note_entry(keys, NOTE_STREAM_REMOVE, key, hash, id, nothing);
    }
}

void journal_stream_delete(struct keyspace *keys, struct bytes key, uint64_t hash,
                           struct stream_id id)
{
    const struct object *object = edit(keys, key, hash);
    struct stream_entry entry;
    if (object != NULL && stream_find(object_stream(object), id, &entry)) {
        note_state(keys, key, hash, object);
        note_removed(keys, key, hash, &entry);
    }
}

void journal_stream_trim(struct keyspace *keys, struct bytes key, uint64_t hash, uint64_t count)
{
    const struct object *object = edit(keys, key, hash);
    if (object == NULL || count == 0) {
        return;
    }
    const struct stream *stream = object_stream(object);
    struct stream_cursor cursor;
    struct stream_entry entry;
    stream_cursor_seek(&cursor, stream, count - 1);
    bool found = stream_next(&cursor, &entry);
    assert(found);
    /* The last note is undone first: then each entry goes to the end of a block. */
    stream_cursor_init(&cursor, stream, entry.id, true);
    while (stream_next(&cursor, &entry)) {
        note_removed(keys, key, hash, &entry);
    }
}

/* True if the groups were noted a moment ago: the older note is undone later, and counts. */
static bool has_groups_noted(const struct keyspace *keys, struct bytes key, uint64_t hash)
{
    const struct note *note = journal_of(keys)->last;
    for (unsigned i = 0; i < LOOK_BACK && note != NULL; i++, note = note->before) {
        if (note->kind == NOTE_CLEAR || note->kind == NOTE_RENAME) {
            return false;
        }
        if (note->hash == hash && bytes_equal(note_key(note), key)) {
            if (note->kind <= NOTE_DELETE || note->kind == NOTE_STREAM_GROUPS) {
                return note->kind == NOTE_STREAM_GROUPS;
            }
        }
    }
    return false;
}

void journal_stream_change(struct keyspace *keys, struct bytes key, uint64_t hash)
{
    const struct object *object = edit(keys, key, hash);
    if (object == NULL) {
        return;
    }
    struct groups *now = object_stream(object)->groups;
    note_state(keys, key, hash, object);
    if (groups_memory(now) > COPIED_SIZE_MAX) {
        struct note *note = add_note(keys, NOTE_STREAM_UNDO, key, hash, nothing, nothing);
        note->undo = must(calloc(1, sizeof(*note->undo)));
        groups_note_undo(now, note->undo);
    } else if (!has_groups_noted(keys, key, hash)) {
        struct groups *groups;
        if (groups_clone(now, &groups) != TORC_OK) {
            abort();
        }
        add_note(keys, NOTE_STREAM_GROUPS, key, hash, nothing, nothing)->groups = groups;
        account(keys, (int64_t)groups_memory(groups));
    }
}

void journal_stream_changed(struct keyspace *keys, struct groups *groups)
{
    struct note *note = journal_of(keys)->last;
    groups_note_undo(groups, NULL);
    if (note != NULL && note->kind == NOTE_STREAM_UNDO) {
        if (note->undo->failed) {
            abort();
        }
        account(keys, (int64_t)(note->undo->capacity - note->number));
        note->number = note->undo->capacity;
    }
}

/* ---- undoing ---- */

static void check(int result)
{
    if (result != TORC_OK) {
        abort(); /* there is no memory: the copies would differ */
    }
}

static void put_back(struct keyspace *keys, const struct note *note)
{
    (void)keyspace_delete(keys, object_key(note->object), note->hash);
    check(keyspace_insert(keys, note->hash, note->object, note->number));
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

static void put_text_back(struct keyspace *keys, const struct note *note)
{
    char *data;
    struct bytes old = note_data(note);
    check(keyspace_edit_string(keys, note_key(note), note->hash, note->number, note->from, old.size,
                               &data));
    if (old.size > 0) {
        memcpy(data + note->from, old.data, old.size);
    }
}

static void put_field_back(struct keyspace *keys, const struct note *note)
{
    const struct hash_field field = {note_data(note), note_value(note), note->number};
    bool added;
    check(keyspace_hash_put(keys, note_key(note), note->hash, &field, &added, NULL));
}

static void put_score_back(struct keyspace *keys, const struct note *note)
{
    const struct zset_entry entry = {.member = note_data(note), .score = note->score};
    struct zset_change change = {.entries = &entry, .count = 1};
    check(keyspace_zset_add(keys, note_key(note), note->hash, &change, NULL));
}

static void put_entry_back(struct keyspace *keys, const struct note *note)
{
    const struct entry_frame frame = frame_alone((struct stream_id){note->number, note->from});
    struct stream_entry entry;
    entry_read(&frame, note_data(note).data, &entry);
    const struct entry_draft draft = entry_draft_of(&entry);
    check(keyspace_stream_put(keys, note_key(note), note->hash, &draft));
}

static struct stream *noted_stream(struct keyspace *keys, const struct note *note)
{
    return object_stream(keyspace_find(keys, note_key(note), note->hash));
}

static void put_state_back(struct keyspace *keys, const struct note *note)
{
    struct stream *stream = noted_stream(keys, note);
    struct stream_state state;
    memcpy(&state, note_data(note).data, sizeof(state));
    stream->last_id = state.last_id;
    stream->max_deleted_id = state.max_deleted_id;
    stream->entries_added = state.entries_added;
}

/* The note gets the groups of now, which pop frees. */
static void put_groups_back(struct keyspace *keys, struct note *note)
{
    struct stream *stream = keyspace_stream_change(keys, note_key(note), note->hash);
    struct groups *groups = stream->groups;
    account(keys, (int64_t)groups_memory(groups) - (int64_t)groups_memory(note->groups));
    stream->groups = note->groups;
    note->groups = groups;
    keyspace_stream_changed(keys, stream);
}

static void undo_groups(struct keyspace *keys, const struct note *note)
{
    struct stream *stream = keyspace_stream_change(keys, note_key(note), note->hash);
    check(groups_undo(&stream->groups, note->undo));
    keyspace_stream_changed(keys, stream);
}

static void undo(struct keyspace *keys, struct note *note)
{
    const struct bytes key = note_key(note);
    const struct bytes data = note_data(note);
    bool added;
    switch ((enum note_kind)note->kind) {
    case NOTE_PUT: put_back(keys, note); break;
    case NOTE_DELETE: (void)keyspace_delete(keys, key, note->hash); break;
    case NOTE_RENAME: check(keyspace_rename(keys, data, key_hash(data), key, key_hash(key))); break;
    case NOTE_EXPIRY: check(keyspace_set_expiry(keys, key, note->hash, note->number)); break;
    case NOTE_CLEAR: put_table_back(keys, note); break;
    case NOTE_TEXT: put_text_back(keys, note); break;
    case NOTE_LIST_REMOVE:
        keyspace_list_remove(keys, key, note->hash, note->from, note->number);
        break;
    case NOTE_LIST_INSERT:
        check(keyspace_list_insert(keys, key, note->hash, note->from, data));
        break;
    case NOTE_LIST_REPLACE:
        check(keyspace_list_replace(keys, key, note->hash, note->from, data));
        break;
    case NOTE_HASH_SET: put_field_back(keys, note); break;
    case NOTE_HASH_REMOVE: (void)keyspace_hash_remove(keys, key, note->hash, data); break;
    case NOTE_SET_ADD: check(keyspace_set_add(keys, key, note->hash, data, &added, NULL)); break;
    case NOTE_SET_REMOVE: (void)keyspace_set_remove(keys, key, note->hash, data); break;
    case NOTE_ZSET_ADD: put_score_back(keys, note); break;
    case NOTE_ZSET_REMOVE: (void)keyspace_zset_remove(keys, key, note->hash, data); break;
    case NOTE_STREAM_ADD: put_entry_back(keys, note); break;
    case NOTE_STREAM_REMOVE:
        keyspace_stream_take(keys, key, note->hash, (struct stream_id){note->number, note->from});
        break;
    case NOTE_STREAM_STATE: put_state_back(keys, note); break;
    case NOTE_STREAM_GROUPS: put_groups_back(keys, note); break;
    case NOTE_STREAM_UNDO: undo_groups(keys, note); break;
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
        account(keys, -(int64_t)object_memory(note->object));
        if (!undone) {
            store_leave_object(keyspace_store(keys), note->object);
        }
    } else if (note->kind == NOTE_CLEAR) {
        account(keys, -(int64_t)(undone ? keys->table.memory : note->table->memory));
        if (!undone) {
            store_leave_table(keyspace_store(keys), note->table);
        }
        store_release(note->table);
    } else if (note->kind == NOTE_STREAM_GROUPS) {
        account(keys, -(int64_t)groups_memory(note->groups));
        groups_destroy(note->groups);
    } else if (note->kind == NOTE_STREAM_UNDO) {
        account(keys, -(int64_t)note->number);
        buf_deinit(note->undo);
        free(note->undo);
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
        struct keyspace_journal **none = NULL;
        struct keyspace_journal **journals = calloc(SLOT_COUNT, sizeof(struct keyspace_journal *));
        if (journals == NULL) {
            return TORC_ENOMEM;
        }
        if (!atomic_compare_exchange_strong(&database->journals, &none, journals)) {
            free(journals); /* another slot's came first */
        }
    }
    struct keyspace_journal *journal = calloc(1, sizeof(*journal));
    if (journal == NULL) {
        return TORC_ENOMEM;
    }
    assert(!keys->journaled);
    atomic_load(&database->journals)[keys->slot] = journal;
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
    account(keys, -(int64_t)journal->memory);
    atomic_load(&keyspace_database(keys)->journals)[keys->slot] = NULL;
    free(journal);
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

size_t keyspace_journal_memory(const struct keyspace *keys)
{
    return keyspace_is_journaled(keys) ? journal_of(keys)->memory : 0;
}
