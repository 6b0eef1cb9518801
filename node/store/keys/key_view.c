#include "node/store/keys/key_view.h"

#include "base/error.h"
#include "base/prng.h"
#include "node/store/keys/journal.h"
#include "node/store/keys/journal_note.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

struct changed_key {
    struct viewed_key key;
    uint64_t hash;
    bool used;
};

static struct viewed_key viewed(const struct object *object, uint64_t expire_at_ms)
{
    return (struct viewed_key){object_key(object), object_type_name(object), expire_at_ms};
}

/* Returns the key's entry, or the unused entry where the key belongs. */
static struct changed_key *find_changed(const struct key_view *view, struct bytes name,
                                        uint64_t hash)
{
    assert(view->capacity > 0);
    for (size_t i = hash % view->capacity;; i = (i + 1) % view->capacity) {
        struct changed_key *entry = &view->changed[i];
        if (!entry->used || (entry->hash == hash && bytes_equal(entry->key.name, name))) {
            return entry;
        }
    }
}

static bool is_changed(const struct key_view *view, struct bytes name)
{
    return view->changed != NULL && find_changed(view, name, key_hash(name))->used;
}

/* ---- undoing the journal, in the view only ---- */

/* Returns the key's entry. A new entry starts with the key's current state in the table. */
static struct viewed_key *edit(struct key_view *view, struct bytes name)
{
    const uint64_t hash = key_hash(name);
    struct changed_key *entry = find_changed(view, name, hash);
    if (!entry->used) {
        const struct place place = table_place(view->table, name, hash);
        const struct object *object = place_object(place);
        *entry = (struct changed_key){.key = {.name = name}, .hash = hash, .used = true};
        if (object != NULL) {
            entry->key = viewed(object, table_expire_at_ms(view->table, object));
        }
    }
    return &entry->key;
}

static void set_key(struct key_view *view, struct viewed_key key)
{
    struct viewed_key *entry = edit(view, key.name);
    view->count = view->count - (entry->type != NULL) + (key.type != NULL);
    *entry = key;
}

static void undo_rename(struct key_view *view, const struct note *note)
{
    struct viewed_key key = *edit(view, note_data(note));
    set_key(view, (struct viewed_key){.name = key.name});
    key.name = note_key(note);
    set_key(view, key);
}

/* Mirrors undo in journal.c. */
static void undo(struct key_view *view, const struct note *note)
{
    switch ((enum note_kind)note->kind) {
    case NOTE_PUT: set_key(view, viewed(note->object, note->number)); break;
    case NOTE_DELETE: set_key(view, (struct viewed_key){.name = note_key(note)}); break;
    case NOTE_RENAME: undo_rename(view, note); break;
    case NOTE_EXPIRY: edit(view, note_key(note))->expire_at_ms = note->number; break;
    case NOTE_CLEAR:
        memset(view->changed, 0, view->capacity * sizeof(*view->changed));
        view->table = note->table;
        view->count = table_count(note->table);
        break;
    case NOTE_SAVEPOINT:
    case NOTE_EDIT: break; /* an edit changes neither name, type nor expiry */
    }
}

void key_view_init(struct key_view *view, struct keyspace *keys)
{
    *view = (struct key_view){.count = keyspace_count(keys), .table = &keys->table};
}

int key_view_init_committed(struct key_view *view, struct keyspace *keys)
{
    const struct note *last = keyspace_is_journaled(keys) ? journal_last(keys) : NULL;
    size_t names = 0;
    key_view_init(view, keys);
    for (const struct note *note = last; note != NULL; note = note->before) {
        names += note->kind == NOTE_RENAME ? 2 : note->kind != NOTE_EDIT;
    }
    if (names == 0) {
        return TORC_OK;
    }
    view->changed = calloc(2 * names, sizeof(*view->changed));
    if (view->changed == NULL) {
        return TORC_ENOMEM;
    }
    view->capacity = 2 * names; /* so that every search meets an unused entry */
    for (const struct note *note = last; note != NULL; note = note->before) {
        undo(view, note);
    }
    return TORC_OK;
}

void key_view_deinit(struct key_view *view)
{
    free(view->changed);
    *view = (struct key_view){.count = 0};
}

/* ---- reading ---- */

struct scan {
    const struct key_view *view;
    viewed_key_visitor *visit;
    void *context;
};

static void visit_unchanged(void *context, const struct object *object)
{
    const struct scan *scan = context;
    const struct viewed_key key = viewed(object, table_expire_at_ms(scan->view->table, object));
    if (!is_changed(scan->view, key.name)) {
        scan->visit(scan->context, &key);
    }
}

uint64_t key_view_scan(const struct key_view *view, uint64_t cursor, size_t budget,
                       viewed_key_visitor *visit, void *context)
{
    if (view->count == 0) {
        return 0;
    }
    struct scan scan = {view, visit, context};
    const uint64_t next = table_scan(view->table, cursor, budget, visit_unchanged, &scan);
    for (size_t i = 0; i < view->capacity; i++) {
        const struct changed_key *entry = &view->changed[i];
        const uint64_t at = table_cursor(entry->hash);
        if (entry->key.type != NULL && at >= cursor && (next == 0 || at < next)) {
            visit(context, &entry->key);
        }
    }
    return next;
}

struct viewed_key key_view_random(const struct key_view *view, struct prng *prng)
{
    assert(view->count > 0);
    uint64_t rank = prng_below(prng, view->count);
    for (size_t i = 0; i < view->capacity; i++) {
        if (view->changed[i].key.type != NULL && rank-- == 0) {
            return view->changed[i].key;
        }
    }
    const struct object *object;
    do { /* ends, because the drawn rank proves that an unchanged key exists */
        object = table_random(view->table, prng);
    } while (is_changed(view, object_key(object)));
    return viewed(object, table_expire_at_ms(view->table, object));
}

size_t keyspace_first_objects(struct keyspace *keys, const void **out, size_t count_max)
{
    const struct segment *segment = table_segment(&keys->table, 0);
    size_t count = 0;
    for (size_t at = 0; at < segment->capacity && count < count_max; at++) {
        out[count] = segment_object(segment, at);
        count += out[count] != NULL;
    }
    return count;
}
