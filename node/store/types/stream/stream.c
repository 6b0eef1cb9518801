#include "node/store/types/stream/stream.h"

#include "base/error.h"
#include "node/store/keys/journal.h"
#include "node/store/keys/stored_name.h"
#include "node/store/types/small.h"
#include "node/store/types/stream/stream_form.h"

#include <assert.h>

struct stream *object_stream(const struct object *object)
{
    assert(object_type(object) == OBJECT_STREAM);
    return object_outside(object);
}

static struct stream *find(struct keyspace *keys, struct bytes key, uint64_t hash)
{
    const struct object *object = place_object(keyspace_place(keys, key, hash));
    assert(object != NULL);
    return object_stream(object);
}

static struct stream_id next_id(struct stream_cursor *cursor)
{
    struct stream_entry entry;
    const bool found = stream_next(cursor, &entry);
    assert(found);
    return entry.id;
}

struct stream_id stream_id_at(const struct stream *stream, uint64_t index)
{
    struct stream_cursor cursor;
    stream_cursor_seek(&cursor, stream, index);
    return next_id(&cursor);
}

/* Call it after a change of entries; `before` is stream->memory before that. */
static void account(struct keyspace *keys, const struct stream *stream, size_t before)
{
    if (stream->memory != before) {
        keyspace_account(keys, (int64_t)stream->memory - (int64_t)before);
    }
}

int keyspace_stream_create(struct keyspace *keys, struct bytes key, uint64_t hash,
                           struct object **out)
{
    struct stream *stream = stream_create();
    if (stream == NULL) {
        return TORC_ENOMEM;
    }
    int result = large_put(keys, OBJECT_STREAM, key, hash, 0, stream);
    if (result != TORC_OK) {
        stream_destroy(stream);
    } else if (out != NULL) {
        *out = keyspace_find(keys, key, hash);
    }
    return result;
}

int keyspace_stream_put(struct keyspace *keys, struct bytes key, uint64_t hash,
                        const struct entry_draft *draft)
{
    struct stream *stream = find(keys, key, hash);
    const size_t before = stream->memory;
    int result = stream_put(stream, draft);
    account(keys, stream, before);
    return result;
}

void keyspace_stream_take(struct keyspace *keys, struct bytes key, uint64_t hash,
                          struct stream_id id)
{
    struct stream *stream = find(keys, key, hash);
    const size_t before = stream->memory;
    (void)stream_remove(stream, id);
    account(keys, stream, before);
}

void keyspace_stream_retract(struct keyspace *keys, struct bytes key, uint64_t hash,
                             struct stream_id last_id)
{
    struct stream *stream = find(keys, key, hash);
    keyspace_stream_take(keys, key, hash, stream->last_id);
    stream->last_id = last_id;
    stream->entries_added--;
}

static int add_to(struct keyspace *keys, struct stream *stream, const struct entry_draft *draft)
{
    const size_t before = stream->memory;
    int result = stream_put(stream, draft);
    account(keys, stream, before);
    if (result == TORC_OK) {
        stream->last_id = draft->id;
        stream->entries_added++;
    }
    return result;
}

int keyspace_stream_add(struct keyspace *keys, struct bytes key, uint64_t hash, struct stream_id id,
                        const struct bytes *pairs, size_t count, struct object **out)
{
    const struct entry_draft draft = {.id = id, .count = count, .pairs = pairs};
    struct object *object = keyspace_find(keys, key, hash);
    if (object != NULL) {
        if (object_type(object) != OBJECT_STREAM) {
            return TORC_ETYPE;
        }
        if (stream_id_compare(id, object_stream(object)->last_id) <= 0) {
            return TORC_EINVAL;
        }
        keyspace_will_change(keys, key, hash);
        if (keyspace_is_journaled(keys)) {
            journal_stream_add(keys, key, hash, id);
        }
        if (out != NULL) {
            *out = object;
        }
        return add_to(keys, object_stream(object), &draft);
    }
    if (stream_id_is_zero(id)) {
        return TORC_EINVAL;
    }
    int result = keyspace_stream_create(keys, key, hash, &object);
    if (result != TORC_OK) {
        return result;
    }
    result = add_to(keys, object_stream(object), &draft);
    if (result != TORC_OK) {
        (void)keyspace_delete(keys, key, hash);
    } else if (out != NULL) {
        *out = object;
    }
    return result;
}

bool keyspace_stream_delete(struct keyspace *keys, struct bytes key, uint64_t hash,
                            struct stream_id id)
{
    key = keyspace_stored_name(keys, key, hash);
    keyspace_will_change(keys, key, hash);
    if (keyspace_is_journaled(keys)) {
        journal_stream_delete(keys, key, hash, id);
    }
    struct stream *stream = find(keys, key, hash);
    const size_t before = stream->memory;
    if (!stream_remove(stream, id)) {
        return false;
    }
    account(keys, stream, before);
    if (stream_id_compare(id, stream->max_deleted_id) > 0) {
        stream->max_deleted_id = id;
    }
    return true;
}

void keyspace_stream_trim(struct keyspace *keys, struct bytes key, uint64_t hash, uint64_t count)
{
    struct stream *stream = find(keys, key, hash);
    keyspace_will_change(keys, key, hash);
    if (keyspace_is_journaled(keys) && count > 0) {
        journal_stream_trim(keys, key, hash, stream_id_at(stream, count - 1), count);
    }
    const size_t before = stream->memory;
    stream_remove_first(stream, count);
    account(keys, stream, before);
}

void keyspace_stream_trim_between(struct keyspace *keys, struct bytes key, uint64_t hash,
                                  struct stream_id first, struct stream_id last)
{
    struct stream *stream = find(keys, key, hash);
    const uint64_t count = stream_count_between(stream, first, last, UINT64_MAX);
    if (stream_id_compare(first, stream_first_id(stream)) <= 0) {
        keyspace_stream_trim(keys, key, hash, count); /* frees whole blocks */
        return;
    }
    keyspace_will_change(keys, key, hash);
    if (keyspace_is_journaled(keys)) {
        journal_stream_trim(keys, key, hash, last, count);
    }
    const size_t before = stream->memory;
    for (uint64_t i = 0; i < count; i++) {
        struct stream_cursor cursor;
        stream_cursor_init(&cursor, stream, first, false);
        (void)stream_remove(stream, next_id(&cursor));
    }
    account(keys, stream, before);
}

struct stream *keyspace_stream_change(struct keyspace *keys, struct bytes key, uint64_t hash)
{
    keyspace_will_change(keys, key, hash);
    if (keyspace_is_journaled(keys)) {
        journal_stream_change(keys, key, hash);
    }
    struct stream *stream = find(keys, key, hash);
    stream->accounted = stream_memory(stream);
    return stream;
}

void keyspace_stream_changed(struct keyspace *keys, struct stream *stream)
{
    if (keyspace_is_journaled(keys)) {
        journal_stream_changed(keys, stream->groups);
    }
    const size_t memory = stream_memory(stream);
    if (memory != stream->accounted) {
        keyspace_account(keys, (int64_t)memory - (int64_t)stream->accounted);
    }
}
