/*
 * A new connection resumes at the offset in the replica's welcome, and everything before that
 * counts as acknowledged. But if the welcome reports a skip that the sender has not heard of,
 * everything up to the skip counts as skipped. An offset before `acked` or after `sent` stops the
 * stream until a view ends it, that is, a view in which the peer is absent, down, at another
 * incarnation, or no longer up.
 */
#include "replication/replication_stream.h"

#include "base/error.h"
#include "replication/shared_value.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define LEADS_KEPT 1024 /* bytes, while the backlog has no gap */
#define TAIL_ROOM 1024  /* after a shared value: for some evictions, and the next value's head */

struct lead {
    uint64_t until; /* the offset of the gap */
    uint64_t lead;
};

void stream_init(struct replication_stream *stream)
{
    memset(stream, 0, sizeof(*stream));
}

void stream_deinit(struct replication_stream *stream)
{
    backlog_deinit(&stream->backlog);
    buf_deinit(&stream->leads);
    free(stream->skipped);
    stream_init(stream);
}

/* The index of the first gap at `offset` or after it. */
static size_t find_gap(const struct replication_stream *stream, uint64_t offset)
{
    const struct lead *leads = (const void *)buf_head(&stream->leads);
    size_t low = 0;
    for (size_t high = buf_size(&stream->leads) / sizeof(*leads); low < high;) {
        const size_t middle = (low + high) / 2;
        if (leads[middle].until < offset) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

uint64_t stream_position(const struct replication_stream *stream, uint64_t offset)
{
    assert(offset >= stream->acked);
    assert(offset <= stream->appended);
    const struct lead *leads = (const void *)buf_head(&stream->leads);
    const size_t at = find_gap(stream, offset);
    const bool is_before_gap = at < buf_size(&stream->leads) / sizeof(*leads);
    return offset + (is_before_gap ? leads[at].lead : stream->lead);
}

int stream_append(struct replication_stream *stream, const struct op *op, uint64_t *position)
{
    size_t size = op_size(op);
    struct buf *out = backlog_reserve(&stream->backlog, size);
    if (out == NULL) {
        return TORC_ENOMEM;
    }
    op_encode(out, op);
    backlog_commit(&stream->backlog, size);
    stream->appended += size;
    assert(stream->backlog.size == stream->appended - stream->acked);
    *position = stream_end_position(stream);
    return TORC_OK;
}

int stream_append_shared(struct replication_stream *stream, const struct op *op,
                         struct shared_value value, uint64_t *position)
{
    static_assert(OP_MORE == 3 && OP_MORE_VALUE == 1, "they are named one by one");
    assert(value.bytes.size == op->more[OP_MORE_VALUE].size);
    struct backlog *backlog = &stream->backlog;
    const size_t head_size = OP_HEADER_SIZE + op->payload.size + op->more[0].size;
    struct buf *head = backlog_reserve(backlog, head_size);
    if (head == NULL) {
        value.release(value.owner);
        return TORC_ENOMEM;
    }
    op_encode_header(head, op);
    buf_append(head, op->payload.data, op->payload.size);
    buf_append(head, op->more[0].data, op->more[0].size);
    backlog_commit(backlog, head_size);
    /* A block of the usual size would stay nearly empty between two large values. */
    struct buf tail = {0};
    (void)buf_reserve(&tail, op->more[2].size + TAIL_ROOM); /* a failure shows below */
    buf_append(&tail, op->more[2].data, op->more[2].size);
    if (backlog_append_shared(backlog, value) != TORC_OK ||
        backlog_adopt(backlog, &tail) != TORC_OK) {
        buf_deinit(&tail);
        return TORC_ENOMEM;
    }
    stream->appended += op_size(op);
    assert(backlog->size == stream->appended - stream->acked);
    *position = stream_end_position(stream);
    return TORC_OK;
}

int stream_append_at(struct replication_stream *stream, struct bytes ops, uint64_t position)
{
    assert(position >= stream_end_position(stream));
    struct buf *out = backlog_reserve(&stream->backlog, ops.size);
    if (out == NULL) {
        return TORC_ENOMEM;
    }
    if (position > stream_end_position(stream)) {
        const struct lead before = {stream->appended, stream->lead};
        buf_append(&stream->leads, &before, sizeof(before));
        if (stream->leads.failed) {
            return TORC_ENOMEM;
        }
        stream->lead = position - stream->appended;
    }
    buf_append(out, ops.data, ops.size);
    backlog_commit(&stream->backlog, ops.size);
    stream->appended += ops.size;
    return TORC_OK;
}

struct bytes stream_to_send(const struct replication_stream *stream)
{
    return backlog_at(&stream->backlog, (size_t)(stream->sent - stream->acked));
}

void stream_sent(struct replication_stream *stream, size_t size)
{
    stream->sent += size;
    assert(stream->sent <= stream->appended);
}

void stream_end(struct replication_stream *stream)
{
    backlog_deinit(&stream->backlog);
    buf_deinit(&stream->leads);
    stream->sent = stream->acked = stream->appended;
}

int stream_ack(struct replication_stream *stream, uint64_t offset)
{
    if (offset > stream->sent) {
        return TORC_ECORRUPT;
    }
    if (offset > stream->acked) {
        backlog_consume(&stream->backlog, (size_t)(offset - stream->acked));
        stream->acked = offset;
    }
    if (buf_size(&stream->leads) > 0) {
        buf_consume(&stream->leads, find_gap(stream, stream->acked) * sizeof(struct lead));
        if (buf_size(&stream->leads) == 0) {
            buf_reset(&stream->leads, LEADS_KEPT);
        }
    }
    return TORC_OK;
}

/* 0 or TORC_ENOMEM. */
static int remember_skipped(struct replication_stream *stream, uint64_t position)
{
    if (stream->skipped_count == STREAM_SKIPPED_MAX) {
        /* Forget the older half. Replies that waited for those positions have most likely seen the
         * skip; any that have not must not take them for acknowledged. */
        size_t half = STREAM_SKIPPED_MAX / 2;
        if (stream->forgotten < stream->skipped[half - 1]) {
            stream->forgotten = stream->skipped[half - 1];
        }
        memmove(stream->skipped, stream->skipped + half, half * sizeof(*stream->skipped));
        stream->skipped_count = half;
    }
    if (stream->skipped_count == stream->skipped_capacity) {
        size_t capacity = stream->skipped_capacity == 0 ? 16 : 2 * stream->skipped_capacity;
        uint64_t *skipped = realloc(stream->skipped, capacity * sizeof(*skipped));
        if (skipped == NULL) {
            return TORC_ENOMEM;
        }
        stream->skipped = skipped;
        stream->skipped_capacity = capacity;
    }
    stream->skipped[stream->skipped_count++] = position;
    return TORC_OK;
}

/* The end position of the last operation that is known to be skipped; 0 = none. */
static uint64_t last_skipped(const struct replication_stream *stream)
{
    return stream->skipped_count == 0 ? 0 : stream->skipped[stream->skipped_count - 1];
}

int stream_skip(struct replication_stream *stream, uint64_t offset)
{
    if (offset > stream->sent || offset <= stream->acked) {
        return TORC_ECORRUPT;
    }
    const uint64_t position = stream_position(stream, offset);
    return position < last_skipped(stream) ? TORC_ECORRUPT : remember_skipped(stream, position);
}

/* Nobody will acknowledge the operation that ends at `position`. */
static void settle(struct replication_stream *stream, uint64_t position, bool owned)
{
    if (!owned && remember_skipped(stream, position) != TORC_OK) {
        stream->forgotten = position;
    }
}

void stream_abandon(struct replication_stream *stream, stream_owns *owns, const void *context)
{
    uint64_t at = stream->acked;
    if (last_skipped(stream) > stream_position(stream, at)) {
        stream->forgotten = last_skipped(stream);
    }
    while (at < stream->appended) {
        struct op op;
        size_t size = 0;
        /* Only the header is read. The payload may continue in other blocks. */
        const struct bytes block = backlog_at(&stream->backlog, (size_t)(at - stream->acked));
        const struct bytes rest = {block.data, (size_t)(stream->appended - at)};
        if (block.size < OP_HEADER_SIZE || op_decode(rest, &op, &size) != TORC_OK) {
            /* The replica has acknowledged half an operation. */
            stream->forgotten = stream_end_position(stream);
            return;
        }
        at += size;
        settle(stream, stream_position(stream, at), owns(context, op.slot));
    }
}

uint64_t stream_append_abandoned(struct replication_stream *stream, const struct op *op, bool owned)
{
    stream->appended += op_size(op);
    settle(stream, stream_end_position(stream), owned);
    return stream_end_position(stream);
}

bool stream_was_skipped(const struct replication_stream *stream, uint64_t first, uint64_t last)
{
    if (first <= stream->forgotten) {
        return true;
    }
    for (size_t i = stream->skipped_count; i > 0 && stream->skipped[i - 1] >= first; i--) {
        if (stream->skipped[i - 1] <= last) {
            return true;
        }
    }
    return false;
}

int stream_resume(struct replication_stream *stream, uint64_t offset, uint64_t skipped)
{
    if (offset < stream->acked || offset > stream->sent || skipped > offset) {
        return TORC_ESTALE;
    }
    /* Operations after `offset` are resent, and the replica may skip them again. */
    while (last_skipped(stream) > stream_position(stream, offset)) {
        stream->skipped_count--;
    }
    if (skipped > stream->acked && stream_position(stream, skipped) > last_skipped(stream)) {
        stream->forgotten = stream_position(stream, skipped);
    }
    stream->sent = offset;
    return stream_ack(stream, offset);
}
