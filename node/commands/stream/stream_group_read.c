/* XREADGROUP: what is new to a group, after what CLAIM takes over; or what a consumer has not
 * acknowledged. */
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/commands/stream/stream_group.h"
#include "node/commands/stream/stream_options.h"
#include "node/commands/stream_read_options.h"
#include "node/store/types/stream/stream_claimable.h"

#include <assert.h>
#include <stdlib.h>

/* One of the streams to read. */
struct source {
    struct group_place place;
    struct stream_id after; /* of the history */
    bool is_new;            /* > instead of an id */
};

struct group_read {
    struct stream_read_options options;
    struct source *sources;
    struct source few[2];
};

static bool read_source(struct call *call, const struct group_read *read, size_t index)
{
    struct source *source = &read->sources[index];
    const size_t key = read->options.first + index;
    const size_t id = key + read->options.count;
    if (!group_require(call, key, read->options.group, " in XREADGROUP with GROUP option",
                       &source->place)) {
        return false;
    }
    if (bytes_equal(call->argv[id], BYTES_LITERAL("$")) ||
        bytes_equal(call->argv[id], BYTES_LITERAL("+"))) {
        const char sign = *call->argv[id].data;
        reply_error(call->reply,
                    "ERR The %c ID is meaningless in the context of XREADGROUP: you want to read "
                    "the history of this consumer by specifying a proper ID, or use the > ID to "
                    "get new messages. The %c ID would just return an empty result set.",
                    sign, sign);
        return false;
    }
    source->is_new = bytes_equal(call->argv[id], BYTES_LITERAL(">"));
    return source->is_new || stream_id_argument(call, id, &source->after);
}

/* ---- reading ---- */

static bool has_something(const struct source *source)
{
    return !source->is_new ||
           stream_id_compare(stream_top_id(source->place.stream), source->place.group->last_id) > 0;
}

static bool claims(const struct group_read *read, const struct source *source)
{
    return read->options.claim_idle_ms != CLAIM_NEVER && source->is_new;
}

/* As claimable_find. */
static bool find_claimable(const struct call *call, const struct group_read *read,
                           const struct source *source, uint64_t steps, struct claim_findings *out)
{
    const struct claim_terms terms = {.stream = source->place.stream,
                                      .group = source->place.group,
                                      .now_ms = call_time_ms(call),
                                      .idle_ms = read->options.claim_idle_ms};
    return claimable_find(&terms, read->options.limit, steps, out);
}

/* Drops the deleted entries that the search meets, and fills `claimable`, which must be empty. */
static void prepare_claim(struct call *call, const struct group_read *read,
                          const struct source *source, struct buf *claimable)
{
    struct claim_findings found = {0};
    (void)find_claimable(call, read, source, UINT64_MAX, &found);
    group_forget(call, &source->place,
                 &(struct id_list){.items = found.deleted, .count = found.deleted_count});
    *claimable = found.claimable;
}

/* NULL if the object is NULL or no stream, or lacks the group. */
static const struct stream_group *find_group(const struct object *object, struct bytes name)
{
    const bool is_stream = object != NULL && object_type(object) == OBJECT_STREAM;
    return is_stream ? groups_find(object_stream(object)->groups, name) : NULL;
}

uint64_t group_claimable_in_ms(const struct object *object, const struct awaited_group *awaited,
                               uint64_t now_ms, uint32_t horizon_ms)
{
    const struct stream_group *group = find_group(object, awaited->group);
    if (group == NULL) {
        return horizon_ms;
    }
    const struct claim_terms terms = {.stream = object_stream(object),
                                      .group = group,
                                      .now_ms = now_ms,
                                      .idle_ms = awaited->claim_idle_ms};
    return claimable_in_ms(&terms, horizon_ms);
}

bool group_read_waits(const struct call *call, const struct object *object,
                      const struct awaited_group *awaited)
{
    const struct stream_group *group = find_group(object, awaited->group);
    return group != NULL &&
           stream_id_compare(stream_top_id(object_stream(object)), group->last_id) <= 0 &&
           (awaited->claim_idle_ms == CLAIM_NEVER ||
            group_claimable_in_ms(object, awaited, call_time_ms(call), 1) > 0);
}

bool group_note_asked(struct call *call, const struct object *object,
                      const struct awaited_group *awaited)
{
    struct stream_consumer *consumer = group_find_consumer(
        groups_find(object_stream(object)->groups, awaited->group), awaited->consumer);
    return consumer_note_seen(call, object_key(object), consumer);
}

/* With CLAIM, an entry also shows how long it was idle, and how often it was delivered before. */
static void reply_with_past(struct call *call, struct stream_entry *entry, uint64_t idle_ms,
                            uint64_t deliveries)
{
    reply_array(call->reply, 4);
    reply_stream_entry_items(call->reply, entry);
    reply_integer(call->reply, (int64_t)idle_ms);
    reply_integer(call->reply, (int64_t)deliveries);
}

/* `claimable` has a struct group_pending for each entry. */
static bool reply_claimed(struct call *call, const struct source *source,
                          const struct buf *claimable, struct id_list *ids)
{
    const uint64_t now_ms = call_time_ms(call);
    struct group_pending pending;
    struct stream_entry entry;
    for (size_t at = 0; at < buf_size(claimable); at += sizeof(pending)) {
        memcpy(&pending, buf_head(claimable) + at, sizeof(pending));
        const bool found = stream_find(source->place.stream, pending.id, &entry);
        assert(found);
        if (!id_list_add(ids, pending.id)) {
            return false;
        }
        reply_with_past(call, &entry,
                        now_ms > pending.delivered_ms ? now_ms - pending.delivered_ms : 0,
                        pending.deliveries);
    }
    return true;
}

/* Entries that the group has not had. */
static bool reply_new(struct call *call, const struct group_read *read, const struct source *source,
                      uint64_t limit, struct id_list *ids)
{
    struct stream_cursor cursor;
    struct stream_entry entry;
    struct stream_id first = source->place.group->last_id;
    if (!stream_id_next(&first)) {
        return true;
    }
    stream_cursor_init(&cursor, source->place.stream, first, false);
    while (ids->count < limit && stream_next(&cursor, &entry)) {
        if (!id_list_add(ids, entry.id)) {
            return false;
        }
        claims(read, source) ? reply_with_past(call, &entry, 0, 0)
                             : reply_stream_entry(call->reply, &entry);
    }
    return true;
}

/* Entries that the consumer has not acknowledged. Those that were deleted have no fields, and are
 * not delivered again. *count is that of all. */
static bool reply_history(struct call *call, const struct source *source,
                          const struct stream_consumer *consumer, uint64_t limit,
                          struct id_list *ids, size_t *count)
{
    struct group_pending pending;
    struct stream_entry entry;
    struct stream_id first = source->after;
    if (consumer == NULL || !stream_id_next(&first)) {
        return true;
    }
    struct group_cursor cursor = group_pending_from(source->place.group, consumer, first);
    while (*count < limit && group_next_pending(&cursor, &pending)) {
        ++*count;
        if (!stream_find(source->place.stream, pending.id, &entry)) {
            reply_array(call->reply, 2);
            reply_stream_id(call->reply, pending.id);
            reply_null_array(call->reply);
        } else if (id_list_add(ids, pending.id)) {
            reply_stream_entry(call->reply, &entry);
        } else {
            return false;
        }
    }
    return true;
}

static bool fail(struct call *call, size_t savepoint)
{
    reply_undo(call, savepoint);
    call_reply_no_memory(call);
    return false;
}

/* Replies with the claimable entries, and delivers them. False: the reply from `savepoint` on is an
 * error. */
static bool serve_claimed(struct call *call, const struct group_read *read,
                          const struct source *source, const struct buf *claimable,
                          size_t savepoint)
{
    struct id_list ids;
    id_list_init(&ids);
    bool served = reply_claimed(call, source, claimable, &ids) || fail(call, savepoint);
    if (served) {
        struct delivery delivery = {.consumer = read->options.consumer,
                                    .ids = ids.items,
                                    .count = ids.count,
                                    .delivered_ms = call_time_ms(call),
                                    .deliveries = 1,
                                    .counts_on = true};
        served = group_deliver(call, &source->place, &delivery, savepoint);
    }
    id_list_deinit(&ids);
    return served;
}

/* As serve_claimed, for all entries of one stream. */
static bool serve(struct call *call, const struct group_read *read, const struct source *source,
                  const struct buf *claimable, size_t savepoint)
{
    struct id_list ids;
    size_t count = buf_size(claimable) / sizeof(struct group_pending);
    const size_t begin = reply_savepoint(call);
    if (count > 0 && !serve_claimed(call, read, source, claimable, savepoint)) {
        return false;
    }
    id_list_init(&ids);
    bool served;
    if (source->is_new) {
        served = reply_new(call, read, source, read->options.limit - count, &ids);
        count += ids.count;
    } else {
        served = reply_history(call, source,
                               group_find_consumer(source->place.group, read->options.consumer),
                               read->options.limit, &ids, &count);
    }
    if (served || fail(call, savepoint)) {
        reply_array_before(call, begin, count);
        struct delivery delivery = {.consumer = read->options.consumer,
                                    .ids = ids.items,
                                    .count = ids.count,
                                    .delivered_ms = call_time_ms(call),
                                    .deliveries = 1,
                                    .counts_on = !source->is_new,
                                    .again = !source->is_new,
                                    .is_new = source->is_new,
                                    .no_ack = source->is_new && read->options.no_ack};
        served = group_deliver(call, &source->place, &delivery, savepoint);
    }
    id_list_deinit(&ids);
    return served;
}

/* Serves a stream if it has something, and counts it in *served. False as for serve. */
static bool visit(struct call *call, const struct group_read *read, const struct source *source,
                  size_t savepoint, size_t *served)
{
    struct buf claimable = {0};
    bool ok;
    if (TORC_UNLIKELY(claims(read, source))) {
        prepare_claim(call, read, source, &claimable);
    }
    if (claimable.failed) {
        ok = fail(call, savepoint);
    } else if (buf_size(&claimable) > 0 || has_something(source)) { /* not if it was named before */
        if (call->reply->protocol == 2) {
            reply_array(call->reply, 2);
        }
        reply_bulk(call->reply, source->place.key);
        ok = serve(call, read, source, &claimable, savepoint);
        ++*served;
    } else {
        struct delivery seen = {.consumer = read->options.consumer};
        ok = group_deliver(call, &source->place, &seen, savepoint);
    }
    buf_deinit(&claimable);
    return ok;
}

/* Puts the header of the whole reply in front of what came of so many streams. */
static void reply_streams_before(struct call *call, size_t savepoint, size_t served)
{
    const size_t end = reply_savepoint(call);
    if (call->reply->protocol == 2) {
        reply_array(call->reply, served);
    } else {
        reply_map(call->reply, served);
    }
    reply_header_before(call, savepoint, end);
}

/* Serves all streams that have something. False if none has, and nothing was replied. */
static bool serve_all(struct call *call, const struct group_read *read)
{
    const size_t savepoint = reply_savepoint(call);
    size_t served = 0;
    for (size_t i = 0; i < read->options.count; i++) {
        if (!visit(call, read, &read->sources[i], savepoint, &served)) {
            return true;
        }
    }
    if (served > 0) {
        reply_streams_before(call, savepoint, served);
    }
    return served > 0;
}

/* Entries that the command may return. */
static uint64_t steps_of(const struct group_read *read, const struct source *source)
{
    const struct stream *stream = source->place.stream;
    const uint64_t limit = read->options.limit;
    uint64_t all = source->is_new ? stream->count : source->place.group->pending.count;
    /* Keys may be evicted for these entries, so count the new ones unless all are few. */
    if (source->is_new && stream_entry_steps(stream, limit) > METER_BYTES_SMALL / CALL_STEP_BYTES) {
        all -= stream_count_before(stream, source->place.group->last_id);
    }
    const uint64_t count = all < limit ? all : limit;
    return count > stream->count ? count : stream_entry_steps(stream, count); /* some are deleted */
}

#define CLAIM_STEPS 4 /* for each pending entry that CLAIM looks at: see call_defer */

/* The work of CLAIM shows only during its search, so many pending entries are searched twice. */
static uint64_t claim_steps_of(const struct call *call, const struct group_read *read,
                               const struct source *source)
{
    const uint64_t pending = source->place.group->pending.count;
    uint64_t count = pending < read->options.limit ? pending : read->options.limit;
    if (call->may_defer && pending > CALL_STEPS_MAX / CLAIM_STEPS) {
        struct claim_findings found = {0};
        const bool ended = find_claimable(call, read, source, CALL_STEPS_MAX / CLAIM_STEPS, &found);
        count =
            ended ? buf_size(&found.claimable) / sizeof(struct group_pending) + found.deleted_count
                  : pending;
        buf_deinit(&found.claimable);
    }
    return CLAIM_STEPS * count + stream_entry_steps(source->place.stream, count);
}

static int by_stream(const void *left, const void *right)
{
    const uintptr_t a = (uintptr_t)((const struct source *)left)->place.stream;
    const uintptr_t b = (uintptr_t)((const struct source *)right)->place.stream;
    return (a > b) - (a < b);
}

/* A stream that is named again may give its entries again, which are then working memory.
 * False after an error reply or call_defer. */
static bool repetitions_ok(struct call *call, const struct group_read *read)
{
    const size_t count = read->options.count;
    struct source *sorted = malloc(count * sizeof(*sorted));
    if (sorted == NULL) {
        call_reply_no_memory(call);
        return false;
    }
    qsort(memcpy(sorted, read->sources, count * sizeof(*sorted)), count, sizeof(*sorted),
          by_stream);
    uint64_t steps = 0;
    for (size_t i = 1; i < count; i++) {
        if (by_stream(&sorted[i - 1], &sorted[i]) == 0) {
            steps += stream_entry_steps(sorted[i].place.stream, read->options.limit);
        }
    }
    free(sorted);
    return steps == 0 || !call_defer_memory(call, steps * CALL_STEP_BYTES);
}

static void read_group(struct call *call, const struct group_read *read)
{
    uint64_t steps = 0;
    for (size_t i = 0; i < read->options.count; i++) {
        if (!read_source(call, read, i)) {
            return;
        }
        const struct source *source = &read->sources[i];
        steps += has_something(source) ? steps_of(read, source) : 0;
        steps += claims(read, source) ? claim_steps_of(call, read, source) : 0;
    }
    if ((read->options.count > 1 && !repetitions_ok(call, read)) ||
        call_defer_copy(call, steps * CALL_STEP_BYTES) || serve_all(call, read)) {
        return;
    }
    if (read->options.blocks && call->wait != NULL) {
        call_wait(call, read->options.first, read->options.count, OBJECT_STREAM);
        call->wait->if_gone = true; /* it then replies that there is no such group */
    } else {
        reply_null_array(call->reply);
    }
}

void xreadgroup_command(struct call *call)
{
    struct group_read read = {0};
    if (!stream_read_options(call, true, &read.options)) {
        return;
    }
    const size_t count = read.options.count;
    const bool few = count <= sizeof(read.few) / sizeof(read.few[0]);
    read.sources = few ? read.few : calloc(count, sizeof(*read.sources));
    if (read.sources == NULL) {
        call_reply_no_memory(call);
        return;
    }
    read_group(call, &read);
    if (!few) {
        free(read.sources);
    }
}
