/* What is known of consumer groups: XINFO GROUPS, XINFO CONSUMERS, and a part of XINFO STREAM. */
#include "node/commands/stream/stream_group_info.h"

#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/commands/stream/stream_group.h"
#include "node/commands/stream/stream_options.h"
#include "node/store/types/stream/stream_lag.h"

/* ---- parts ---- */

static void reply_progress(struct reply_writer *writer, const struct stream *stream,
                           const struct stream_group *group)
{
    uint64_t lag;
    reply_bulk_text(writer, "last-delivered-id");
    reply_stream_id(writer, group->last_id);
    reply_bulk_text(writer, "entries-read");
    if (group->entries_read == GROUP_READ_UNKNOWN) {
        reply_null(writer);
    } else {
        reply_integer(writer, stream_clamp_read(stream, group->entries_read));
    }
    reply_bulk_text(writer, "lag");
    if (group_lag(group, stream, &lag)) {
        reply_integer(writer, (int64_t)lag);
    } else {
        reply_null(writer);
    }
}

/* Pending entries, with their consumers if these are those of all. */
static void reply_pending(struct reply_writer *writer, const struct stream_group *group,
                          const struct stream_consumer *consumer, uint64_t limit)
{
    struct group_cursor cursor = group_pending_from(group, consumer, STREAM_ID_MIN);
    struct group_pending pending;
    const size_t all = consumer != NULL ? consumer->pending.count : group->pending.count;
    const size_t count = limit == 0 || all < limit ? all : (size_t)limit;
    reply_named_count(writer, "pel-count", all);
    if (consumer == NULL && group->released_count > 0) {
        reply_named_count(writer, "nacked-count", group->released_count);
    }
    reply_bulk_text(writer, "pending");
    reply_array(writer, count);
    for (size_t i = 0; i < count && group_next_pending(&cursor, &pending); i++) {
        reply_array(writer, consumer == NULL ? 4 : 3);
        reply_stream_id(writer, pending.id);
        if (consumer == NULL) {
            reply_bulk(writer, pending_owner(&pending));
        }
        reply_integer(writer, (int64_t)pending.delivered_ms);
        reply_integer(writer, (int64_t)pending.deliveries);
    }
}

/* -1 = never */
static int64_t active_time(const struct stream_consumer *consumer)
{
    return consumer->active_ms == 0 ? -1 : (int64_t)consumer->active_ms;
}

static void reply_consumer(struct reply_writer *writer, const struct stream_group *group,
                           const struct stream_consumer *consumer, uint64_t limit)
{
    reply_map(writer, 5);
    reply_bulk_text(writer, "name");
    reply_bulk(writer, consumer_name(consumer));
    reply_named_count(writer, "seen-time", consumer->seen_ms);
    reply_bulk_text(writer, "active-time");
    reply_integer(writer, active_time(consumer));
    reply_pending(writer, group, consumer, limit);
}

/* ---- XINFO STREAM ---- */

void reply_groups(struct reply_writer *writer, const struct stream *stream, uint64_t limit)
{
    const size_t count = groups_count(stream->groups);
    reply_array(writer, count);
    for (size_t i = 0; i < count; i++) {
        const struct stream_group *group = groups_at(stream->groups, i);
        reply_map(writer, group->released_count > 0 ? 8 : 7);
        reply_bulk_text(writer, "name");
        reply_bulk(writer, group_name(group));
        reply_progress(writer, stream, group);
        reply_pending(writer, group, NULL, limit);
        reply_bulk_text(writer, "consumers");
        reply_array(writer, group->consumer_count);
        for (size_t j = 0; j < group->consumer_count; j++) {
            reply_consumer(writer, group, group_consumer_at(group, j), limit);
        }
    }
}

uint64_t reply_groups_steps(const struct stream *stream, uint64_t limit)
{
    uint64_t steps = 0;
    for (size_t i = 0; i < groups_count(stream->groups); i++) {
        const struct stream_group *group = groups_at(stream->groups, i);
        const uint64_t all = group->pending.count;
        const uint64_t each = limit == 0 || all < limit ? all : limit;
        const uint64_t most = each * (group->consumer_count + UINT64_C(1));
        steps += 1 + group->consumer_count + (2 * all < most ? 2 * all : most);
    }
    return steps;
}

/* ---- XINFO GROUPS, XINFO CONSUMERS ---- */

void xinfo_groups_command(struct call *call)
{
    bool wrong;
    const struct object *object =
        find_typed_read(call, call->argv[2], call->hash, OBJECT_STREAM, &wrong);
    if (object == NULL) {
        if (!wrong) {
            reply_error(call->reply, "ERR no such key");
        }
        return;
    }
    const struct stream *stream = object_stream(object);
    const size_t count = groups_count(stream->groups);
    if (call_defer(call, count)) {
        return;
    }
    reply_array(call->reply, count);
    for (size_t i = 0; i < count; i++) {
        const struct stream_group *group = groups_at(stream->groups, i);
        reply_map(call->reply, 6);
        reply_bulk_text(call->reply, "name");
        reply_bulk(call->reply, group_name(group));
        reply_bulk_text(call->reply, "consumers");
        reply_integer(call->reply, group->consumer_count);
        reply_named_count(call->reply, "pending", group->pending.count);
        reply_progress(call->reply, stream, group);
    }
}

/* Milliseconds since then. */
static int64_t elapsed(const struct call *call, uint64_t since_ms)
{
    const uint64_t now_ms = call_time_ms(call);
    return now_ms > since_ms ? (int64_t)(now_ms - since_ms) : 0;
}

void xinfo_consumers_command(struct call *call)
{
    struct group_place place;
    if (!group_locate(call, 2, call->argv[3], &place)) {
        return;
    }
    if (place.stream == NULL) {
        reply_error(call->reply, "ERR no such key");
        return;
    }
    if (place.group == NULL) {
        group_reply_absent(call, place.key, place.name);
        return;
    }
    if (call_defer(call, place.group->consumer_count)) {
        return;
    }
    reply_array(call->reply, place.group->consumer_count);
    for (size_t i = 0; i < place.group->consumer_count; i++) {
        const struct stream_consumer *consumer = group_consumer_at(place.group, i);
        reply_map(call->reply, 4);
        reply_bulk_text(call->reply, "name");
        reply_bulk(call->reply, consumer_name(consumer));
        reply_named_count(call->reply, "pending", consumer->pending.count);
        reply_bulk_text(call->reply, "idle");
        reply_integer(call->reply, elapsed(call, consumer->seen_ms));
        reply_bulk_text(call->reply, "inactive");
        reply_integer(call->reply,
                      consumer->active_ms == 0 ? -1 : elapsed(call, consumer->active_ms));
    }
}
