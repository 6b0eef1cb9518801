/* Serializes a stream, whole and in pieces. Source of the format: docs/internals/protocol.md. */
#include "base/error.h"
#include "node/store/types/small.h"
#include "node/store/types/stream/stream_form.h"
#include "node/store/types/stream/stream_groups.h"

/* ---- what is said of the stream as a whole ---- */

static void write_state(const struct stream *stream, struct buf *out)
{
    stream_id_write(out, stream->last_id);
    stream_id_write(out, stream->max_deleted_id);
    write_u64(out, stream->entries_added);
}

static void read_state(struct reader *in, struct stream *stream)
{
    stream->last_id = stream_id_read(in);
    stream->max_deleted_id = stream_id_read(in);
    stream->entries_added = read_u64(in);
}

bool stream_is_extended(const struct stream *stream)
{
    return stream->producers != NULL || groups_have_released(stream->groups);
}

/* ---- dumps ---- */

void stream_write(const struct stream *stream, struct buf *out)
{
    write_state(stream, out);
    write_u32(out, (uint32_t)stream->length);
    for (size_t i = 0; i < stream->length; i++) {
        stream_write_block(stream_block_at(stream, i), out);
    }
    groups_dump(stream->groups, out);
    if (stream_is_extended(stream)) {
        groups_dump_released(stream->groups, STREAM_ID_MIN, STREAM_ID_MAX, out);
        (void)stream_messages_write(stream->producers, 0, SIZE_MAX, out);
    }
}

static int read_extension(struct reader *payload, struct stream *stream)
{
    int result = groups_restore_released(payload, stream->groups);
    result = result == TORC_OK ? stream_messages_read(stream, payload) : result;
    return result == TORC_OK && !stream_is_extended(stream) ? TORC_ECORRUPT : result;
}

int stream_read(struct reader *payload, struct stream **out)
{
    struct stream *stream = stream_create();
    *out = NULL;
    if (stream == NULL) {
        return TORC_ENOMEM;
    }
    read_state(payload, stream);
    const uint32_t blocks = read_u32(payload);
    int result = payload->failed ? TORC_ECORRUPT : TORC_OK;
    for (uint32_t i = 0; i < blocks && result == TORC_OK; i++) {
        result = stream_read_block(stream, payload);
    }
    if (result == TORC_OK && stream_id_compare(stream_top_id(stream), stream->last_id) > 0) {
        result = TORC_ECORRUPT;
    }
    result = result == TORC_OK ? groups_restore(payload, &stream->groups) : result;
    if (result == TORC_OK && reader_left(payload) > 0) {
        result = read_extension(payload, stream);
    }
    result = result == TORC_OK ? reader_finish(payload) : result;
    if (result != TORC_OK) {
        stream_destroy(stream);
        return result == TORC_ETOOBIG ? TORC_ECORRUPT : result;
    }
    *out = stream;
    return TORC_OK;
}

void stream_dump(const struct object *object, struct buf *out)
{
    stream_write(object_stream(object), out);
}

/* The type must match the content, so that each stream has only one dump. */
static int restore(struct keyspace *keys, struct bytes key, uint64_t hash, struct reader *payload,
                   uint64_t expire_at_ms, bool is_extended)
{
    struct stream *stream;
    int result = stream_read(payload, &stream);
    if (result == TORC_OK) {
        result = stream_is_extended(stream) == is_extended
                     ? large_put(keys, OBJECT_STREAM, key, hash, expire_at_ms, stream)
                     : TORC_ECORRUPT;
        if (result != TORC_OK) {
            stream_destroy(stream);
        }
    }
    return result;
}

int stream_restore(struct keyspace *keys, struct bytes key, uint64_t hash, struct reader *payload,
                   uint64_t expire_at_ms)
{
    return restore(keys, key, hash, payload, expire_at_ms, false);
}

int stream_restore_extended(struct keyspace *keys, struct bytes key, uint64_t hash,
                            struct reader *payload, uint64_t expire_at_ms)
{
    return restore(keys, key, hash, payload, expire_at_ms, true);
}

/* ---- pieces ---- */

/* A cursor is the number of a block, or this flag plus the time of a message. */
#define CURSOR_IN_MESSAGES (MESSAGES_FROM_MS_MAX + 1)

/* Pending entries travel with the blocks that they belong to, or did. From the last piece on some
 * may come again: blocks in between may be gone. */
static void write_pending(const struct stream *stream, size_t from, size_t to, struct buf *out)
{
    const struct stream_id first =
        from == 0 ? STREAM_ID_MIN : stream_block_at(stream, from - 1)->base;
    struct stream_id last = STREAM_ID_MAX;
    if (to < stream->length) {
        last = stream_block_at(stream, to)->base;
        (void)stream_id_previous(&last);
    }
    groups_dump_pending(stream->groups, first, last, out);
    if (stream_is_extended(stream)) {
        groups_dump_released(stream->groups, first, last, out);
        (void)stream_messages_write(stream->producers, 0, 0, out);
    }
}

static uint64_t write_blocks(const struct stream *stream, uint64_t cursor, size_t budget,
                             struct buf *out)
{
    const size_t before = buf_size(out);
    const size_t from = stream_block_from(stream, cursor);
    size_t at = from;
    write_state(stream, out);
    write_u8(out, cursor == 0 ? 1 : 0);
    if (cursor == 0) {
        groups_dump_heads(stream->groups, out);
    }
    uint64_t number = 0;
    for (; at < stream->length; at++) {
        const struct stream_block *block = stream_block_at(stream, at);
        if (buf_size(out) - before >= budget && at > from && block->number != number) {
            break; /* there is one at least, however small the budget is */
        }
        number = block->number;
        write_u8(out, 1);
        stream_write_block(block, out);
    }
    write_u8(out, 0);
    write_pending(stream, from, at, out);
    if (at < stream->length) {
        return stream_block_at(stream, at)->number;
    }
    return producers_next_expiry_ms(stream->producers) == 0 ? 0 : CURSOR_IN_MESSAGES;
}

static uint64_t write_messages(const struct stream *stream, uint64_t from_ms, size_t budget,
                               struct buf *out)
{
    write_state(stream, out);
    write_u8(out, 0); /* not the first piece */
    write_u8(out, 0); /* no block */
    groups_dump_pending(NULL, STREAM_ID_MIN, STREAM_ID_MAX, out);
    groups_dump_released(NULL, STREAM_ID_MIN, STREAM_ID_MAX, out);
    from_ms = stream_messages_write(stream->producers, from_ms, budget > 0 ? budget : 1, out);
    return from_ms == 0 ? 0 : CURSOR_IN_MESSAGES + from_ms;
}

uint64_t stream_piece(const struct object *object, uint64_t cursor, size_t budget, struct buf *out)
{
    const struct stream *stream = object_stream(object);
    return cursor < CURSOR_IN_MESSAGES
               ? write_blocks(stream, cursor, budget, out)
               : write_messages(stream, cursor - CURSOR_IN_MESSAGES, budget, out);
}

int stream_add_piece(struct keyspace *keys, struct bytes key, uint64_t hash, struct reader *piece)
{
    struct object *object = keyspace_find(keys, key, hash);
    if (object == NULL) {
        int result = keyspace_stream_create(keys, key, hash, &object);
        if (result != TORC_OK) {
            return result;
        }
    } else if (object_type(object) != OBJECT_STREAM) {
        return TORC_ETYPE;
    }
    struct stream *stream = keyspace_stream_change(keys, key, hash);
    read_state(piece, stream);
    int result = TORC_OK;
    if (read_u8(piece) != 0) {
        groups_destroy(stream->groups);
        stream->groups = NULL;
        result = groups_restore(piece, &stream->groups);
    }
    while (result == TORC_OK && read_u8(piece) != 0) {
        result = stream_read_block(stream, piece);
    }
    result = result == TORC_OK ? groups_restore_pending(piece, stream->groups) : result;
    const bool is_extended = result == TORC_OK && reader_left(piece) > 0;
    result = is_extended ? groups_restore_released(piece, stream->groups) : result;
    keyspace_stream_changed(keys, stream);
    return is_extended && result == TORC_OK ? stream_messages_add_piece(keys, key, hash, piece)
                                            : result;
}
