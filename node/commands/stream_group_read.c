/* XREADGROUP: what is new to a group, or what a consumer has not acknowledged. */
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/commands/stream_group.h"
#include "node/commands/stream_options.h"
#include "node/commands/stream_read_options.h"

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

bool group_read_waits(const struct object *object, struct bytes group)
{
    const struct stream *stream =
        object != NULL && object_type(object) == OBJECT_STREAM ? object_stream(object) : NULL;
    const struct stream_group *found = stream == NULL ? NULL : groups_find(stream->groups, group);
    return found != NULL && stream_id_compare(stream_top_id(stream), found->last_id) <= 0;
}

bool group_note_asked(struct call *call, const struct object *object,
                      const struct awaited_group *awaited)
{
    struct stream_consumer *consumer = group_find_consumer(
        groups_find(object_stream(object)->groups, awaited->group), awaited->consumer);
    return consumer_note_seen(call, object_key(object), consumer);
}

/* Entries that the group has not had. */
static bool reply_new(struct call *call, const struct source *source, uint64_t limit,
                      struct id_list *ids)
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
        reply_stream_entry(call->reply, &entry);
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

/* Replies with the entries of one stream, and delivers them. False: the reply from `mark` on is an
 * error. */
static bool serve(struct call *call, const struct group_read *read, const struct source *source,
                  size_t mark)
{
    struct id_list ids;
    size_t count = 0;
    const size_t begin = reply_mark(call);
    id_list_init(&ids);
    bool served;
    if (source->is_new) {
        served = reply_new(call, source, read->options.limit, &ids);
        count = ids.count;
    } else {
        served = reply_history(call, source,
                               group_find_consumer(source->place.group, read->options.consumer),
                               read->options.limit, &ids, &count);
    }
    if (served) {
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
        served = group_deliver(call, &source->place, &delivery, mark);
    } else {
        reply_undo(call, mark);
        call_reply_no_memory(call);
    }
    id_list_deinit(&ids);
    return served;
}

/* Puts the header of the whole reply in front of what came of so many streams. */
static void reply_streams_before(struct call *call, size_t mark, size_t served)
{
    const size_t end = reply_mark(call);
    if (call->reply->protocol == 2) {
        reply_array(call->reply, served);
    } else {
        reply_map(call->reply, served);
    }
    reply_header_before(call, mark, end);
}

/* Serves all streams that have something. False if none has, and nothing was replied. */
static bool serve_all(struct call *call, const struct group_read *read)
{
    const size_t mark = reply_mark(call);
    size_t served = 0;
    for (size_t i = 0; i < read->options.count; i++) {
        const struct source *source = &read->sources[i];
        if (has_something(source)) { /* not so if it was named before */
            if (call->reply->protocol == 2) {
                reply_array(call->reply, 2);
            }
            reply_bulk(call->reply, source->place.key);
            if (!serve(call, read, source, mark)) {
                return true;
            }
            served++;
        } else {
            struct delivery seen = {.consumer = read->options.consumer};
            if (!group_deliver(call, &source->place, &seen, mark)) {
                return true;
            }
        }
    }
    if (served > 0) {
        reply_streams_before(call, mark, served);
    }
    return served > 0;
}

/* Entries that the command may return. */
static uint64_t steps_of(const struct group_read *read, const struct source *source)
{
    const struct stream *stream = source->place.stream;
    const uint64_t limit = read->options.limit;
    uint64_t all = source->is_new ? stream->count : source->place.group->pending.count;
    if (source->is_new && all > CALL_STEPS_MAX && limit > CALL_STEPS_MAX) {
        all -= stream_count_before(stream, source->place.group->last_id);
    }
    const uint64_t count = all < limit ? all : limit;
    return count > stream->count ? count : stream_entry_steps(stream, count); /* some are deleted */
}

static void read_group(struct call *call, const struct group_read *read)
{
    uint64_t steps = 0;
    for (size_t i = 0; i < read->options.count; i++) {
        if (!read_source(call, read, i)) {
            return;
        }
        steps += has_something(&read->sources[i]) ? steps_of(read, &read->sources[i]) : 0;
    }
    if (call_defer(call, steps) || serve_all(call, read)) {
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
