/*
 * A new connection resumes at the position in the replica's welcome, and everything before that
 * counts as acknowledged. But if the welcome reports a skip that the sender has not heard of,
 * everything up to the skip counts as skipped. A position before `acked` or after `sent` stops the
 * stream until a view ends it, that is, a view in which the peer is absent, down, at another
 * incarnation, or no longer up.
 */
#include "replication/replication_stream.h"

#include "base/error.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

void stream_init(struct stream *stream)
{
    memset(stream, 0, sizeof(*stream));
}

void stream_deinit(struct stream *stream)
{
    backlog_deinit(&stream->backlog);
    free(stream->skipped);
    stream_init(stream);
}

int stream_append(struct stream *stream, const struct op *op, uint64_t *position)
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
    *position = stream->appended;
    return TORC_OK;
}

struct bytes stream_to_send(const struct stream *stream)
{
    return backlog_at(&stream->backlog, (size_t)(stream->sent - stream->acked));
}

void stream_sent(struct stream *stream, size_t size)
{
    stream->sent += size;
    assert(stream->sent <= stream->appended);
}

void stream_end(struct stream *stream)
{
    backlog_deinit(&stream->backlog);
    stream->sent = stream->acked = stream->appended;
}

int stream_ack(struct stream *stream, uint64_t position)
{
    if (position > stream->sent) {
        return TORC_ECORRUPT;
    }
    if (position > stream->acked) {
        backlog_consume(&stream->backlog, (size_t)(position - stream->acked));
        stream->acked = position;
    }
    return TORC_OK;
}

/* 0 or TORC_ENOMEM. */
static int remember_skipped(struct stream *stream, uint64_t position)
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

int stream_skip(struct stream *stream, uint64_t position)
{
    if (position > stream->sent || position <= stream->acked ||
        (stream->skipped_count > 0 && position < stream->skipped[stream->skipped_count - 1])) {
        return TORC_ECORRUPT;
    }
    return remember_skipped(stream, position);
}

/* Nobody will acknowledge the operation that ends at `position`. */
static void settle(struct stream *stream, uint64_t position, bool owned)
{
    if (!owned && remember_skipped(stream, position) != TORC_OK) {
        stream->forgotten = position;
    }
}

void stream_abandon(struct stream *stream, stream_owns *owns, const void *context)
{
    uint64_t at = stream->acked;
    if (stream->skipped_count > 0 && stream->skipped[stream->skipped_count - 1] > at) {
        stream->forgotten = stream->skipped[stream->skipped_count - 1];
    }
    while (at < stream->appended) {
        struct op op;
        size_t size = 0;
        if (op_decode(backlog_at(&stream->backlog, (size_t)(at - stream->acked)), &op, &size) !=
            TORC_OK) {
            stream->forgotten = stream->appended; /* the replica acknowledged half an operation */
            return;
        }
        at += size;
        settle(stream, at, owns(context, op.slot));
    }
}

uint64_t stream_append_abandoned(struct stream *stream, const struct op *op, bool owned)
{
    stream->appended += op_size(op);
    settle(stream, stream->appended, owned);
    return stream->appended;
}

bool stream_was_skipped(const struct stream *stream, uint64_t first, uint64_t last)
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

int stream_resume(struct stream *stream, uint64_t position, uint64_t skipped)
{
    if (position < stream->acked || position > stream->sent || skipped > position) {
        return TORC_ESTALE;
    }
    /* Operations after `position` are resent, and the replica may skip them again. */
    while (stream->skipped_count > 0 && stream->skipped[stream->skipped_count - 1] > position) {
        stream->skipped_count--;
    }
    uint64_t heard = stream->skipped_count == 0 ? 0 : stream->skipped[stream->skipped_count - 1];
    if (skipped > stream->acked && skipped > heard) {
        stream->forgotten = skipped;
    }
    stream->sent = position;
    return stream_ack(stream, position);
}
