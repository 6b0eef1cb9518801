/* XACK and XPENDING. */
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/commands/stream/stream_group.h"
#include "node/commands/stream/stream_options.h"

void xack_command(struct call *call)
{
    struct group_place place;
    struct id_list ids;
    if (!group_locate(call, 1, call->argv[2], &place)) {
        return;
    }
    if (place.group == NULL) {
        reply_integer(call->reply, 0);
        return;
    }
    if (call_defer(call, call->argc)) {
        return;
    }
    id_list_init(&ids);
    if (id_list_read(call, 3, call->argc, &ids)) {
        int64_t acknowledged = 0;
        (void)keyspace_stream_change(call->keys, place.key, place.hash);
        for (size_t i = 0; i < ids.count; i++) {
            acknowledged += group_remove_pending(place.group, ids.items[i]) ? 1 : 0;
        }
        keyspace_stream_changed(call->keys, place.stream);
        if (acknowledged > 0) {
            call_effect_verbatim(call);
        }
        reply_integer(call->reply, acknowledged);
    }
    id_list_deinit(&ids);
}

/* ---- XPENDING ---- */

struct range {
    struct stream_id first, last;
    int64_t count;
    int64_t idle_ms;
    size_t consumer; /* index of its argument; 0 = all */
};

/* XPENDING key group [[IDLE ms] start end count [consumer]]: what follows the group. */
static bool read_range(struct call *call, struct range *out)
{
    *out = (struct range){0};
    if (call->argc < 6 || call->argc > 9) {
        call_reply_syntax_error(call);
        return false;
    }
    size_t at = 3;
    if (call_argument_is(call, 3, "idle")) {
        if (!call_argument_int64(call, 4, &out->idle_ms)) {
            return false;
        }
        if (call->argc < 8) {
            call_reply_syntax_error(call);
            return false;
        }
        at += 2;
    }
    if (!call_argument_int64(call, at + 2, &out->count) ||
        !stream_range_first(call, at, &out->first) ||
        !stream_range_last(call, at + 1, &out->last)) {
        return false;
    }
    out->consumer = at + 3 < call->argc ? at + 3 : 0;
    return true;
}

static void reply_summary(struct call *call, const struct stream_group *group)
{
    reply_array(call->reply, 4);
    reply_integer(call->reply, (int64_t)group->pending.count);
    if (group->pending.count == 0) {
        reply_null(call->reply);
        reply_null(call->reply);
        reply_null_array(call->reply);
        return;
    }
    reply_stream_id(call->reply, group_first_pending(group));
    reply_stream_id(call->reply, group_last_pending(group));
    size_t savepoint = reply_savepoint(call);
    size_t count = 0;
    for (size_t i = 0; i < group->consumer_count; i++) {
        const struct stream_consumer *consumer = group_consumer_at(group, i);
        if (consumer->pending.count > 0) {
            reply_array(call->reply, 2);
            reply_bulk(call->reply, consumer_name(consumer));
            reply_bulk_integer(call->reply, (int64_t)consumer->pending.count);
            count++;
        }
    }
    reply_array_before(call, savepoint, count);
}

/* Milliseconds since the last delivery; -1 for a released entry. */
static int64_t idle_time(const struct call *call, const struct group_pending *pending)
{
    const uint64_t now_ms = call_time_ms(call);
    if (pending->consumer == NULL) {
        return -1;
    }
    return now_ms > pending->delivered_ms ? (int64_t)(now_ms - pending->delivered_ms) : 0;
}

static void reply_pending(struct call *call, const struct stream_group *group,
                          const struct stream_consumer *consumer, const struct range *range)
{
    /* Delivered at that time or before. A time of idleness of 0 takes all, whatever clocks say. */
    const uint64_t latest_ms = range->idle_ms <= 0 ? UINT64_MAX
                               : (uint64_t)range->idle_ms > call_time_ms(call)
                                   ? 0
                                   : call_time_ms(call) - (uint64_t)range->idle_ms;
    struct group_cursor cursor = group_idle_from(group, consumer, range->first, latest_ms);
    struct group_pending pending;
    size_t savepoint = reply_savepoint(call);
    int64_t count = 0;
    while (count < range->count && group_next_idle(&cursor, latest_ms, &pending) &&
           stream_id_compare(pending.id, range->last) <= 0) {
        reply_array(call->reply, 4);
        reply_stream_id(call->reply, pending.id);
        reply_bulk(call->reply, pending_owner(&pending));
        reply_integer(call->reply, idle_time(call, &pending));
        reply_integer(call->reply, (int64_t)pending.deliveries);
        count++;
    }
    reply_array_before(call, savepoint, (size_t)count);
}

void xpending_command(struct call *call)
{
    struct group_place place;
    struct range range;
    const bool summary = call->argc == 3;
    if ((!summary && !read_range(call, &range)) ||
        !group_require(call, 1, call->argv[2], "", &place)) {
        return;
    }
    if (summary) {
        reply_summary(call, place.group);
        return;
    }
    const struct stream_consumer *consumer = NULL;
    if (range.consumer != 0) {
        consumer = group_find_consumer(place.group, call->argv[range.consumer]);
        if (consumer == NULL) {
            reply_array(call->reply, 0);
            return;
        }
    }
    const size_t all = consumer != NULL ? consumer->pending.count : place.group->pending.count;
    if (range.count > 0 &&
        call_defer(call, (uint64_t)range.count < all ? (uint64_t)range.count : all)) {
        return;
    }
    reply_pending(call, place.group, consumer, &range);
}
