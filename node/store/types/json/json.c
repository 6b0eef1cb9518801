#include "node/store/types/json/json.h"

#include "base/error.h"
#include "node/store/keys/journal.h"
#include "node/store/keys/journal_note.h"
#include "node/store/types/json/json_edits.h"
#include "node/store/types/json/json_large.h"
#include "node/store/types/small.h"

#define EDIT_STEPS 8           /* finding the place of an edit, and moving the bytes of a run */
#define QUICK_INDEX_COUNT 4096 /* members whose names are indexed in a moment */

struct json_value json_root(const struct object *object)
{
    assert(object_type(object) == OBJECT_JSON);
    return object_is_outside(object)
               ? (struct json_value){.large = object_outside(object)}
               : (struct json_value){.packed = (const uint8_t *)object_value(object).data};
}

size_t json_memory(struct json_value value)
{
    return value.large != NULL ? value.large->memory : json_size(value);
}

int keyspace_json_put(struct keyspace *keys, struct bytes key, uint64_t hash,
                      struct json_document *document, uint64_t expire_at_ms, struct object **out)
{
    if (document->large == NULL) {
        const struct object_draft draft = {.type = OBJECT_JSON,
                                           .encoding = ENCODING_PACKED,
                                           .key = key,
                                           .value = buf_bytes(&document->packed)};
        return keyspace_put(keys, hash, &draft, expire_at_ms, out);
    }
    const int result = large_put(keys, OBJECT_JSON, key, hash, expire_at_ms, document->large);
    document->large = result == TORC_OK ? NULL : document->large;
    if (result == TORC_OK && out != NULL) {
        *out = keyspace_find(keys, key, hash);
    }
    return result;
}

/* ---- finding the place of an edit ---- */

/* The values from the root down to the string, array or object that an edit changes. */
struct trail {
    size_t count;
    size_t large_count; /* the large values come first, because no packed value holds one */
    struct json_value values[JSON_DEPTH_MAX + 1];
    const struct json_run *runs[JSON_DEPTH_MAX]; /* of a large value: the run with the next value */
};

static struct json_value trail_end(const struct trail *trail)
{
    return trail->values[trail->count - 1];
}

/* The caller holds the slot's lock, so it may change what it has found by reading. */
static struct json_large *large_at(const struct trail *trail, size_t index)
{
    return (struct json_large *)(uintptr_t)trail->values[index].large;
}

static struct json_run *run_at(const struct trail *trail, size_t index)
{
    return (struct json_run *)(uintptr_t)trail->runs[index];
}

/* False if the document has no such place. */
static bool find_trail(struct json_value value, const struct json_edit *edit, struct trail *trail)
{
    trail->count = trail->large_count = 0;
    for (;;) {
        if (json_kind(value) < JSON_STRING || edit->offset < value.offset + JSON_HEAD_SIZE ||
            (uint64_t)edit->offset + edit->removed > json_end_offset(value)) {
            return false;
        }
        trail->large_count += value.large != NULL;
        trail->values[trail->count++] = value;
        if (trail->count == edit->depth) {
            return true;
        }
        if (json_kind(value) == JSON_STRING) {
            return false;
        }
        struct json_cursor cursor;
        json_cursor_seek(&cursor, value, edit->offset - 1);
        if (!json_next(&cursor, &value)) {
            return false;
        }
        trail->runs[trail->count - 1] = cursor.run;
    }
}

/* True if the offset lies between two entries, or between two characters. */
static bool is_boundary(struct json_value parent, uint32_t offset)
{
    if (offset == json_end_offset(parent)) {
        return true;
    }
    if (json_kind(parent) == JSON_STRING) {
        return (json_string_bytes(parent).data[offset - parent.offset - JSON_HEAD_SIZE] & 0xc0) !=
               0x80;
    }
    struct json_cursor cursor;
    json_cursor_seek(&cursor, parent, offset);
    return cursor.offset == offset;
}

/* True if the edit keeps the document well formed. A large array or object checks its boundaries
 * itself, in the search that it needs anyway. */
static bool edit_fits(const struct trail *trail, const struct json_edit *edit,
                      const struct json_document *source)
{
    const struct json_value parent = trail_end(trail);
    if (edit->text.size > 0 && (json_kind(json_document_root(source)) != json_kind(parent) ||
                                parent.depth + source->height > JSON_DEPTH_MAX)) {
        return false;
    }
    return (parent.large != NULL && json_kind(parent) != JSON_STRING) ||
           (is_boundary(parent, edit->offset) && is_boundary(parent, edit->offset + edit->removed));
}

/* ---- changing ---- */

struct change {
    struct keyspace *keys;
    struct place place;
    struct json_edit edit;
    struct json_document source; /* the parsed text of the edit */
    struct trail trail;
};

/* What the edit puts in. The source must not be a large array or object. */
static struct bytes added_body(const struct change *change)
{
    const struct json_document *source = &change->source;
    return change->edit.added == 0 ? (struct bytes){0}
           : source->large != NULL
               ? json_string_bytes(json_document_root(source))
               : (struct bytes){buf_head(&source->packed) + JSON_HEAD_SIZE, change->edit.added};
}

/* Tells the values around the innermost large one, and the keyspace, that it has changed. */
static void count_change(struct change *change, uint32_t growth, size_t memory_before)
{
    const struct trail *trail = &change->trail;
    const size_t more = large_at(trail, trail->large_count - 1)->memory - memory_before;
    for (size_t i = 0; i + 1 < trail->large_count; i++) {
        struct json_large *large = large_at(trail, i);
        json_runs_grow(&large->runs, run_at(trail, i), (struct json_extent){.size = growth});
        large->memory += more;
    }
    if (more != 0) {
        keyspace_account(change->keys, (int64_t)more);
    }
}

static int change_large(struct change *change)
{
    const struct json_edit *edit = &change->edit;
    struct json_large *large = large_at(&change->trail, change->trail.count - 1);
    const uint32_t offset = edit->offset - trail_end(&change->trail).offset - JSON_HEAD_SIZE;
    const size_t memory = large->memory;
    const int result =
        change->source.large != NULL && large->kind != JSON_STRING
            ? json_large_replace_by_large(large, offset, edit->removed, change->source.large)
            : json_large_replace(large, offset, edit->removed, added_body(change));
    count_change(change, result == TORC_OK ? edit->added - edit->removed : 0, memory);
    return result;
}

/* Corrects the sizes of the packed values around an edit. The outermost one now lies at `top`. */
static void correct_heads(const struct change *change, uint8_t *top)
{
    const struct trail *trail = &change->trail;
    for (size_t i = trail->large_count; i < trail->count; i++) {
        uint8_t *head = top + (trail->values[i].offset - trail->values[trail->large_count].offset);
        json_write_head(head, json_packed_kind(head),
                        json_body_size(head) + change->edit.added - change->edit.removed);
    }
}

static int change_in_object(struct change *change)
{
    const struct json_edit *edit = &change->edit;
    const size_t before = json_size(change->trail.values[0]);
    const size_t after = before + edit->added - edit->removed;
    if (after > before && keyspace_resize_at(change->keys, change->place, after, 0) != TORC_OK) {
        return TORC_ENOMEM;
    }
    uint8_t *root = (uint8_t *)object_value_data(place_object(change->place));
    const size_t end = edit->offset + edit->removed;
    if (after != before) {
        memmove(root + edit->offset + edit->added, root + end, before - end);
    }
    if (edit->added > 0) {
        memcpy(root + edit->offset, added_body(change).data, edit->added);
    }
    correct_heads(change, root);
    if (after < before) {
        keyspace_shrink_at(change->keys, change->place, after);
    }
    return TORC_OK;
}

static int change_in_run(struct change *change)
{
    const struct trail *trail = &change->trail;
    const struct json_edit *edit = &change->edit;
    const struct json_value top = trail->values[trail->large_count];
    struct json_large *large = large_at(trail, trail->large_count - 1);
    struct json_run *run = run_at(trail, trail->large_count - 1);
    const uint32_t at = (uint32_t)(top.packed - run->entries);
    const uint32_t growth = edit->added - edit->removed;
    const size_t memory = large->memory;
    if (!json_large_patch(large, run, at + edit->offset - top.offset, edit->removed,
                          added_body(change), growth)) {
        return TORC_ENOMEM;
    }
    correct_heads(change, run->entries + at);
    if (growth != 0) {
        json_large_settle(large, run);
    }
    count_change(change, growth, memory);
    return TORC_OK;
}

/* Makes the outermost packed value of the trail large. The document's content stays the same. */
static int enlarge(struct change *change)
{
    const struct trail *trail = &change->trail;
    const struct json_value top = trail->values[trail->large_count];
    const struct bytes body = {(const char *)top.packed + JSON_HEAD_SIZE,
                               json_body_size(top.packed)};
    struct json_large *large = json_large_create(json_kind(top), body);
    int result = large == NULL ? TORC_ENOMEM : TORC_OK;
    if (result == TORC_OK && trail->large_count == 0) {
        result = large_replace(change->keys, change->place, large);
    } else if (result == TORC_OK) {
        struct json_large *parent = large_at(trail, trail->large_count - 1);
        struct json_run *run = run_at(trail, trail->large_count - 1);
        const size_t memory = parent->memory;
        uint8_t pointer[JSON_POINTER_SIZE];
        json_write_pointer(pointer, large);
        if (json_large_patch(parent, run, (uint32_t)(top.packed - run->entries), json_size(top),
                             (struct bytes){(const char *)pointer, sizeof(pointer)}, 0)) {
            parent->memory += large->memory;
            json_large_settle(parent, run);
            count_change(change, 0, memory);
        } else {
            result = TORC_ENOMEM;
        }
    }
    if (result != TORC_OK) {
        json_large_destroy(large);
    }
    return result;
}

static int change_at_trail(struct change *change)
{
    struct trail *trail = &change->trail;
    const struct json_edit *edit = &change->edit;
    while (trail->large_count < trail->count) {
        const uint32_t body = json_body_size(trail->values[trail->large_count].packed);
        if (change->source.large == NULL && body + edit->added - edit->removed <= JSON_BODY_MAX) {
            return trail->large_count == 0 ? change_in_object(change) : change_in_run(change);
        }
        if (enlarge(change) != TORC_OK) {
            return TORC_ENOMEM;
        }
        const bool found = find_trail(json_root(place_object(change->place)), edit, trail);
        assert(found);
    }
    return change_large(change);
}

/* Applies an edit below the root, and notes the edit that reverts it. */
static int change_document(struct change *change, struct bytes key, uint64_t hash)
{
    const struct json_edit *edit = &change->edit;
    const struct json_value root = json_root(place_object(change->place));
    if (!find_trail(root, edit, &change->trail) ||
        !edit_fits(&change->trail, edit, &change->source) ||
        json_size(root) - edit->removed + edit->added > JSON_SIZE_MAX) {
        return TORC_ECORRUPT;
    }
    keyspace_will_change(change->keys, key, hash);
    if (!keyspace_is_journaled(change->keys) || journal_edit(change->keys, key, hash) == NULL) {
        return change_at_trail(change);
    }
    struct buf undo = {0};
    json_edit_write_range(&undo, trail_end(&change->trail), edit->offset,
                          edit->offset + edit->removed, edit->added);
    const int result = undo.failed ? TORC_ENOMEM : change_at_trail(change);
    if (result == TORC_OK) {
        (void)journal_add_note(change->keys, OBJECT_JSON, 0, key, hash, buf_bytes(&undo),
                               NOTE_NOTHING);
    }
    buf_deinit(&undo);
    return result;
}

/* Parses the text of an edit, and compares its size with what the edit says. */
static int parse_source(const struct json_edit *edit, struct json_document *source)
{
    *source = (struct json_document){0};
    if (edit->text.size == 0 && edit->depth > 0) {
        return edit->added == 0 ? TORC_OK : TORC_ECORRUPT;
    }
    struct json_error error;
    const int result = json_parse(edit->text, source, &error);
    if (result != TORC_OK) {
        return result == TORC_ENOMEM ? result : TORC_ECORRUPT;
    }
    const uint64_t size = (uint64_t)edit->added + (edit->depth > 0 ? JSON_HEAD_SIZE : 0);
    return json_size(json_document_root(source)) == size ? TORC_OK : TORC_ECORRUPT;
}

static int apply_edit(struct keyspace *keys, struct bytes key, uint64_t hash, struct json_edit edit)
{
    struct change change; /* not zeroed: the trail is long */
    change.keys = keys;
    change.place = keyspace_place(keys, key, hash);
    const struct object *object = place_object(change.place);
    if (object != NULL && object_type(object) != OBJECT_JSON) {
        return TORC_ECORRUPT;
    }
    const uint32_t size = object == NULL ? 0 : json_size(json_root(object));
    if (edit.depth > 0 && (object == NULL || edit.offset > size)) {
        return TORC_OK;
    }
    edit.removed = edit.removed < size - edit.offset ? edit.removed : size - edit.offset;
    change.edit = edit;
    int result = parse_source(&edit, &change.source);
    if (result == TORC_OK && edit.depth == 0) {
        const uint64_t expire_at_ms = object == NULL ? 0 : keyspace_expire_at_ms(keys, object);
        result = keyspace_json_put(keys, key, hash, &change.source, expire_at_ms, NULL);
    } else if (result == TORC_OK) {
        result = change_document(&change, key, hash);
    }
    json_document_deinit(&change.source);
    return result;
}

int keyspace_json_edit(struct keyspace *keys, struct bytes key, uint64_t hash, struct bytes edits,
                       size_t *applied)
{
    struct reader reader;
    struct json_edit edit;
    reader_init(&reader, edits);
    for (*applied = 0; json_edit_read(&reader, &edit);
         *applied = edits.size - reader_left(&reader)) {
        const int result = apply_edit(keys, key, hash, edit);
        if (result != TORC_OK) {
            return result;
        }
    }
    return reader_finish(&reader);
}

uint64_t json_seek_steps(struct json_value value)
{
    return value.large == NULL && json_is_container(value) ? json_size(value) / JSON_STEP_BYTES : 0;
}

/* Adding a member to a huge object may fill its index of names, which is then built anew. */
static uint64_t indexing_steps(struct json_value root, const struct json_edit *edit, size_t count)
{
    struct trail trail;
    if (json_size(root) < QUICK_INDEX_COUNT || edit->removed > 0 || edit->text.size == 0 ||
        edit->text.data[0] != '{' || !find_trail(root, edit, &trail)) {
        return 0;
    }
    const struct json_large *object = trail_end(&trail).large;
    return object != NULL && object->kind == JSON_OBJECT && object->names != NULL &&
                   object->runs.total.count > QUICK_INDEX_COUNT &&
                   json_names_may_fill(object->names, count)
               ? object->runs.total.count
               : 0;
}

uint64_t json_edit_steps(struct json_value root, struct bytes edits)
{
    struct reader reader;
    struct json_edit edit;
    uint64_t steps = edits.size / JSON_STEP_BYTES;
    reader_init(&reader, edits);
    for (size_t count = 1; json_edit_read(&reader, &edit); count++) {
        steps += EDIT_STEPS + edit.removed / JSON_STEP_BYTES + indexing_steps(root, &edit, count);
    }
    return steps;
}
