#include "node/core/streams.h"

#include "base/error.h"
#include "node/core/node.h"
#include "node/store/keys/offer.h"
#include "replication/shared_value.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define UNCOUNTED_MAX (STREAM_BACKLOG_SIZE_SHORT / 16) /* of one backlog */

struct replica_stream *replica_stream_create(uint16_t peer, unsigned shard, uint64_t generation,
                                             const struct stream_context *context, unsigned workers)
{
    const size_t size = sizeof(struct stream_tables) + workers * sizeof(struct stream_stage);
    struct stream_tables *tables = aligned_alloc(CACHE_LINE, size);
    struct replica_stream *stream = aligned_alloc(CACHE_LINE, sizeof(*stream));
    if (tables == NULL || stream == NULL) {
        free(tables);
        free(stream);
        return NULL;
    }
    const unsigned shares = workers == 0 ? 1 : workers;
    *stream = (struct replica_stream){.peer = peer,
                                      .shard = shard,
                                      .generation = generation,
                                      .context = context,
                                      .tables = memset(tables, 0, size),
                                      .short_size = STREAM_BACKLOG_SIZE_SHORT / shares,
                                      .stage_count = workers,
                                      .stage_size = STREAM_STAGES_SIZE / shares,
                                      .sender_index = shard};
    stream_init(&stream->stream);
    return stream;
}

static void free_stages(struct replica_stream *stream)
{
    for (unsigned i = 0; stream->tables != NULL && i < stream->stage_count; i++) {
        spin_lock(&stream->tables->stages[i].lock);
        buf_deinit(&stream->tables->stages[i].ops);
        spin_unlock(&stream->tables->stages[i].lock);
    }
}

void replica_stream_destroy(struct replica_stream *stream)
{
    if (stream != NULL) {
        free_stages(stream);
        stream_deinit(&stream->stream);
        free(stream->tables);
        free(stream);
    }
}

/* Lock held. Whoever appends also counts, since the sender may be far behind. Small changes are
 * left out, because all threads share the account. */
static void count_backlog(struct replica_stream *stream, uint64_t size)
{
    const int64_t change = (int64_t)(size - stream->counted);
    const uint64_t step = stream->short_size < UNCOUNTED_MAX ? stream->short_size : UNCOUNTED_MAX;
    if (TORC_UNLIKELY((uint64_t)llabs(change) > (size == 0 ? 0 : step)) &&
        stream->context->account != NULL) {
        atomic_fetch_add_explicit(stream->context->account, change, memory_order_relaxed);
        stream->counted = size;
    }
}

void replica_stream_note_backlog(struct replica_stream *stream)
{
    const uint64_t size = stream->stream.appended - stream->stream.acked + stream->open_count;
    atomic_store_explicit(&stream->backlog_size, size, memory_order_relaxed);
    count_backlog(stream, atomic_load_explicit(&stream->closed, memory_order_relaxed) ? 0 : size);
}

/* Lock held. */
static void close_stages(struct replica_stream *stream)
{
    for (unsigned i = 0; i < stream->open_count; i++) {
        struct stream_stage *stage = &stream->tables->stages[stream->open[i]];
        spin_lock(&stage->lock);
        if (stream_append_at(&stream->stream, buf_bytes(&stage->ops), stage->start) != TORC_OK) {
            (void)fputs("out of memory for replication: stopping\n", stderr);
            abort();
        }
        buf_reset(&stage->ops, SIZE_MAX);
        spin_unlock(&stage->lock);
    }
    stream->open_count = 0;
    replica_stream_note_backlog(stream);
}

void replica_stream_lock_whole(struct replica_stream *stream)
{
    spin_lock(&stream->lock);
    if (stream->open_count > 0) {
        close_stages(stream);
    }
}

static bool owns(const void *context, uint16_t slot)
{
    const struct stream_context *shared = context;
    uint64_t word = atomic_load_explicit(&shared->owned[slot / 64], memory_order_relaxed);
    return (word >> slot % 64 & 1) != 0;
}

void replica_stream_note_skipped(struct replica_stream *stream)
{
    if (stream->stream.skipped_count > 0 || stream->stream.forgotten > 0) {
        atomic_store_explicit(&stream->skipped_any, true, memory_order_release);
    }
}

void replica_stream_close(struct replica_stream *stream)
{
    replica_stream_lock_whole(stream);
    free_stages(stream);
    stream_abandon(&stream->stream, owns, stream->context);
    replica_stream_note_skipped(stream); /* before `closed`, which replies check first */
    atomic_store_explicit(&stream->closed, true, memory_order_release);
    /* Keep the struct, because replies may still point to it, but free its backlog. */
    if (!stream->sending) { /* otherwise its sender ends the stream */
        stream_end(&stream->stream);
    }
    count_backlog(stream, 0);
    spin_unlock(&stream->lock);
}

void replica_stream_shrink(struct replica_stream *stream)
{
    assert(atomic_load(&stream->closed));
    free(stream->tables);
    stream->tables = NULL;
}

void replica_stream_trim(struct replica_stream *stream)
{
    spin_lock(&stream->lock);
    struct backlog *backlog = &stream->stream.backlog;
    if (backlog->first != NULL && backlog->size == 0 && stream->open_count == 0 &&
        !atomic_load(&stream->closed)) {
        backlog_deinit(backlog);
        free_stages(stream);
    }
    spin_unlock(&stream->lock);
}

bool replica_stream_take_refusal(struct replica_stream *stream, uint16_t slot)
{
    const uint64_t bit = UINT64_C(1) << slot % 64;
    return !atomic_load(&stream->closed) &&
           (atomic_fetch_and(&stream->tables->refused[slot / 64], ~bit) & bit) != 0;
}

bool replica_stream_is_crowded(const struct node *node, const struct replica_stream *stream,
                               unsigned factor)
{
    return replica_stream_is_long(stream, factor) &&
           ledger_balance(&node->ledger, ACCOUNT_BACKLOG) * factor > ledger_allowance(node) / 2;
}

static const struct ack_range *ranges_of(const struct ack_set *set)
{
    return set->many != NULL ? set->many : set->few;
}

void ack_set_deinit(struct ack_set *set)
{
    free(set->many);
    *set = (struct ack_set){0};
}

static void make_room(struct ack_set *set)
{
    size_t capacity = set->many == NULL ? ACK_SET_INLINE : set->capacity;
    if (set->count < capacity) {
        return;
    }
    assert(capacity > 0);
    struct ack_range *many = realloc(set->many, 2 * capacity * sizeof(*many));
    if (many == NULL) {
        abort();
    }
    if (set->many == NULL) {
        memcpy(many, set->few, sizeof(set->few));
    }
    set->many = many;
    set->capacity = 2 * capacity;
}

void ack_set_add(struct ack_set *set, struct replica_stream *stream, uint64_t first, uint64_t last)
{
    struct ack_range *ranges = set->many != NULL ? set->many : set->few;
    for (size_t i = 0; i < set->count; i++) {
        if (ranges[i].stream == stream) {
            ranges[i].first = first < ranges[i].first ? first : ranges[i].first;
            ranges[i].last = last > ranges[i].last ? last : ranges[i].last;
            return;
        }
    }
    make_room(set);
    ranges = set->many != NULL ? set->many : set->few;
    ranges[set->count++] = (struct ack_range){stream, first, last};
}

void ack_set_merge(struct ack_set *set, const struct ack_set *from)
{
    const struct ack_range *ranges = ranges_of(from);
    for (size_t i = 0; i < from->count; i++) {
        ack_set_add(set, ranges[i].stream, ranges[i].first, ranges[i].last);
    }
}

static enum ack_state range_state(const struct ack_range *range)
{
    struct replica_stream *stream = range->stream;
    if (atomic_load_explicit(&stream->acked, memory_order_acquire) < range->last &&
        !atomic_load_explicit(&stream->closed, memory_order_acquire)) {
        return ACKS_PENDING;
    }
    if (!atomic_load_explicit(&stream->skipped_any, memory_order_acquire)) {
        return ACKS_DONE;
    }
    spin_lock(&stream->lock);
    bool skipped = stream_was_skipped(&stream->stream, range->first, range->last);
    spin_unlock(&stream->lock);
    return skipped ? ACKS_FAILED : ACKS_DONE;
}

enum ack_state ack_set_state(const struct ack_set *set, uint64_t worker_bit)
{
    enum ack_state state = ACKS_DONE;
    for (size_t i = 0; i < set->count; i++) {
        const struct ack_range *range = &ranges_of(set)[i];
        enum ack_state one = range_state(range);
        /* One stream is enough to wake the worker: it then waits for the next that is pending. */
        if (one == ACKS_PENDING && state == ACKS_DONE && worker_bit != 0) {
            /* Set the bit, then check again: an acknowledgement between the two would wake
             * nobody. Most replies of a batch find it set, and need not write the line. */
            if ((atomic_load(&range->stream->waiting) & worker_bit) != worker_bit) {
                atomic_fetch_or(&range->stream->waiting, worker_bit);
            }
            one = range_state(range);
        }
        if (one == ACKS_FAILED) {
            return ACKS_FAILED;
        }
        if (one == ACKS_PENDING) {
            state = ACKS_PENDING;
        }
    }
    return state;
}

uint64_t ack_set_heard(const struct ack_set *set)
{
    uint64_t heard = 0;
    for (size_t i = 0; i < set->count; i++) {
        const struct ack_range *range = &ranges_of(set)[i];
        if (atomic_load_explicit(&range->stream->acked, memory_order_relaxed) < range->last) {
            heard += atomic_load_explicit(&range->stream->heard, memory_order_relaxed);
        }
    }
    return heard;
}

/* Lock held. A value that has stayed in its receive buffer is sent from there. */
static int append_op(struct replica_stream *stream, const struct op *op, uint64_t *position)
{
    const struct bytes value = op->more[OP_MORE_VALUE];
    void *retained = TORC_UNLIKELY(value.size >= OFFER_SIZE_MIN) ? offer_retain(value) : NULL;
    if (retained == NULL) {
        return stream_append(&stream->stream, op, position);
    }
    const struct shared_value shared = {value, offer_release, retained};
    return stream_append_shared(&stream->stream, op, shared, position);
}

int replica_stream_append(struct replica_stream *stream, const struct op *op, uint64_t *position)
{
    replica_stream_lock_whole(stream);
    if (TORC_UNLIKELY(atomic_load_explicit(&stream->closed, memory_order_relaxed))) {
        /* The slot does not have the view yet that has closed the stream: see struct late_slots. */
        *position = stream_append_abandoned(&stream->stream, op, owns(stream->context, op->slot));
        replica_stream_note_skipped(stream);
        spin_unlock(&stream->lock);
        return TORC_OK;
    }
    int result = append_op(stream, op, position);
    if (TORC_UNLIKELY(op->kind == OP_PART) && result == TORC_OK) {
        stream->unfinished_count += (op->flags & OP_FLAG_FIRST) != 0;
        stream->unfinished_count -= (op->flags & OP_FLAG_LAST) != 0;
    }
    replica_stream_note_backlog(stream);
    spin_unlock(&stream->lock);
    return result;
}

static int add_to_stage(struct stream_stage *stage, const struct op *op, uint64_t *position)
{
    const int result = buf_reserve(&stage->ops, op_size(op));
    if (result == TORC_OK) {
        op_encode(&stage->ops, op);
        *position = stage->start + buf_size(&stage->ops);
    }
    return result;
}

/* The stage comes after all others, so any slot may use it. */
static int open_stage(struct replica_stream *stream, unsigned worker, const struct op *op,
                      uint64_t *position)
{
    struct stream_stage *stage = &stream->tables->stages[worker];
    spin_lock(&stream->lock);
    if (TORC_UNLIKELY(atomic_load_explicit(&stream->closed, memory_order_relaxed))) {
        spin_unlock(&stream->lock);
        return replica_stream_append(stream, op, position);
    }
    if (memchr(stream->open, (int)worker, stream->open_count) != NULL) {
        close_stages(stream);
    }
    stage->start =
        stream_end_position(&stream->stream) + (uint64_t)stream->open_count * stream->stage_size;
    const int result = add_to_stage(stage, op, position);
    if (result == TORC_OK) {
        stream->open[stream->open_count++] = (uint8_t)worker;
        replica_stream_note_backlog(stream);
    }
    spin_unlock(&stream->lock);
    return result;
}

int replica_stream_stage(struct replica_stream *stream, unsigned worker, const struct op *op,
                         uint64_t *position)
{
    assert(worker < stream->stage_count);
    const size_t size = op_size(op);
    if (size > stream->stage_size || atomic_load(&stream->closed)) {
        return replica_stream_append(stream, op, position);
    }
    struct stream_stage *stage = &stream->tables->stages[worker];
    spin_lock(&stage->lock);
    const size_t used = buf_size(&stage->ops);
    /* The slot's last operation may be in another worker's stage, which comes after this one. */
    const bool fits =
        used > 0 && used + size <= stream->stage_size && *position <= stage->start + used;
    const int result = fits ? add_to_stage(stage, op, position) : TORC_OK;
    spin_unlock(&stage->lock);
    return fits ? result : open_stage(stream, worker, op, position);
}
