#include "node/commands/stream/stream_group.h"

#include "base/codec.h"
#include "base/error.h"
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/commands/stream/stream_options.h"
#include "node/store/keys/snapshot.h"
#include "node/store/types/stream/stream_lag.h"

#include <stdlib.h>

#define NAME_SIZE_MAX 128 /* what an error repeats of a name */

/* ---- finding ---- */

/* As in Redis, all consumer group commands except XGROUP count as reads of their key. */
static bool is_read(const struct call *call)
{
    return call->command->first_key != 2 || (call->command->flags & COMMAND_WRITE) == 0;
}

bool group_locate(struct call *call, size_t key_index, struct bytes group, struct group_place *out)
{
    bool wrong;
    *out = (struct group_place){.key = call->argv[key_index], .name = group};
    out->hash = key_index == (size_t)call->command->first_key ? call->hash : key_hash(out->key);
    const struct object *object = call_find_typed(call, out->key, out->hash, OBJECT_STREAM, &wrong);
    if (object != NULL) {
        out->stream = object_stream(object);
        out->group = groups_find(out->stream->groups, out->name);
    }
    if (object != NULL || wrong) {
        call->hits += is_read(call);
    } else if (is_read(call)) {
        call_miss(call, out->key);
    }
    return !wrong;
}

static int name_size(struct bytes name)
{
    return (int)(name.size < NAME_SIZE_MAX ? name.size : NAME_SIZE_MAX);
}

static const char *name_text(struct bytes name)
{
    return name.size == 0 ? "" : name.data;
}

bool group_require(struct call *call, size_t key_index, struct bytes group, const char *where,
                   struct group_place *out)
{
    if (!group_locate(call, key_index, group, out)) {
        return false;
    }
    if (out->group == NULL) {
        reply_error(call->reply, "NOGROUP No such key '%.*s' or consumer group '%.*s'%s",
                    name_size(out->key), name_text(out->key), name_size(out->name),
                    name_text(out->name), where);
    }
    return out->group != NULL;
}

void group_reply_absent(struct call *call, struct bytes key, struct bytes group)
{
    reply_error(call->reply, "NOGROUP No such consumer group '%.*s' for key name '%.*s'",
                name_size(group), name_text(group), name_size(key), name_text(key));
}

/* ---- lists of ids ---- */

void id_list_init(struct id_list *list)
{
    list->items = list->few;
    list->count = 0;
    list->room = sizeof(list->few) / sizeof(list->few[0]);
}

void id_list_deinit(struct id_list *list)
{
    if (list->items != list->few) {
        free(list->items);
    }
}

bool id_list_add(struct id_list *list, struct stream_id id)
{
    if (list->count == list->room) {
        struct stream_id *more = malloc(2 * list->room * sizeof(*more));
        if (more == NULL) {
            return false;
        }
        memcpy(more, list->items, list->count * sizeof(*more));
        id_list_deinit(list);
        list->items = more;
        list->room *= 2;
    }
    list->items[list->count++] = id;
    return true;
}

bool id_list_read(struct call *call, size_t first, size_t end, struct id_list *list)
{
    for (size_t i = first; i < end; i++) {
        struct stream_id id;
        if (!stream_id_argument(call, i, &id)) {
            return false;
        }
        if (!id_list_add(list, id)) {
            call_reply_no_memory(call);
            return false;
        }
    }
    return true;
}

void id_list_write_effect(struct call *call, size_t head_count, const struct bytes *head,
                          const struct id_list *ids)
{
    if (call->effects == NULL) {
        return;
    }
    struct bytes *argv = malloc((head_count + ids->count) * sizeof(*argv));
    char *texts = malloc(ids->count * STREAM_ID_TEXT_SIZE);
    if (argv == NULL || texts == NULL) {
        call->effects->failed = true; /* whoever sends them sees that they are incomplete */
    } else {
        memcpy(argv, head, head_count * sizeof(*argv));
        for (size_t i = 0; i < ids->count; i++) {
            char *text = texts + i * STREAM_ID_TEXT_SIZE;
            argv[head_count + i] = (struct bytes){text, stream_id_format(text, ids->items[i])};
        }
        call_write_effect(call, head_count + ids->count, argv);
    }
    free(argv);
    free(texts);
}

/* ---- acknowledgements ---- */

void group_effect_acknowledge(struct call *call, const struct group_place *place,
                              const struct id_list *ids)
{
    const struct bytes head[] = {BYTES_LITERAL("XACK"), place->key, place->name};
    call_change(call, KEY_USE_PENDING, place->key);
    id_list_write_effect(call, 3, head, ids);
}

void group_forget(struct call *call, const struct group_place *place, const struct id_list *ids)
{
    if (ids->count > 0) {
        (void)keyspace_stream_change(call->keys, place->key, place->hash);
        for (size_t i = 0; i < ids->count; i++) {
            (void)group_remove_pending(place->group, ids->items[i]);
        }
        keyspace_stream_changed(call->keys, place->stream);
        group_effect_acknowledge(call, place, ids);
    }
}

/* ---- deliveries ---- */

#define SEEN_LAG_MS_MAX 1000 /* of a consumer's seen time, at replicas and in the log */

/* Of the flags of an effect. */
#define COUNTS_ON 1u
#define AGAIN 2u

/* The effect is torc.deliver key group consumer state. Source: docs/internals/protocol.md,
 * "Effects". */
static void effect_deliver(struct call *call, const struct group_place *place,
                           const struct delivery *delivery)
{
    const struct stream_group *group = place->group;
    /* A reader that was woken to fetch entries may leave some for the next reader. And XCLAIM
     * with IDLE may make an entry claimable. */
    const bool has_more = stream_id_compare(stream_top_id(place->stream), group->last_id) > 0;
    const bool is_backdated = delivery->count > 0 && delivery->delivered_ms < call->now_ms;
    call_change(call, has_more || is_backdated ? KEY_USE_GROUPS : KEY_USE_PENDING, place->key);
    if (call->effects == NULL) {
        return;
    }
    struct buf state = {0};
    write_u64(&state, call_time_ms(call));
    write_u64(&state, delivery->delivered_ms);
    write_u64(&state, group->last_id.ms);
    write_u64(&state, group->last_id.seq);
    write_u64(&state, (uint64_t)group->entries_read);
    write_u32(&state, delivery->deliveries);
    write_u8(&state, (delivery->counts_on ? COUNTS_ON : 0) | (delivery->again ? AGAIN : 0));
    for (size_t i = 0; i < delivery->count && !delivery->no_ack; i++) {
        write_u64(&state, delivery->ids[i].ms);
        write_u64(&state, delivery->ids[i].seq);
    }
    const struct bytes argv[] = {BYTES_LITERAL("torc.deliver"), place->key, place->name,
                                 delivery->consumer, buf_bytes(&state)};
    call_write_effect(call, 5, argv);
    call->effects->failed = call->effects->failed || state.failed;
    buf_deinit(&state);
}

static int put_pending(struct stream_group *group, struct stream_consumer *consumer,
                       const struct delivery *delivery, struct stream_id id)
{
    struct group_pending pending = {.id = id};
    if (delivery->counts_on && !group_find_pending(group, id, &pending)) {
        pending.deliveries = 1;
    }
    pending.deliveries += delivery->deliveries;
    pending.consumer = consumer;
    pending.delivered_ms = delivery->delivered_ms;
    return group_put_pending(group, &pending);
}

/* What primary and replica do. If there is no memory, delivery->count becomes smaller. False: there
 * was none for the consumer. */
static bool deliver(struct stream_group *group, struct delivery *delivery, uint64_t now_ms)
{
    struct stream_consumer *consumer;
    if (group_put_consumer(group, delivery->consumer, now_ms, &consumer, NULL) != TORC_OK) {
        return false;
    }
    consumer->seen_ms = now_ms;
    consumer->replicated_ms = now_ms;
    if (delivery->no_ack) {
        return true;
    }
    for (size_t i = 0; i < delivery->count; i++) {
        if (put_pending(group, consumer, delivery, delivery->ids[i]) != TORC_OK) {
            delivery->count = i;
        }
    }
    if (delivery->count > 0 && !delivery->again) {
        consumer->active_ms = now_ms;
    }
    return true;
}

bool consumer_note_seen(struct call *call, struct bytes key, struct stream_consumer *consumer)
{
    if (consumer == NULL || keyspace_snapshot_pending(call->keys, key) != NULL) {
        return false;
    }
    consumer->seen_ms = call_time_ms(call);
    return true;
}

/* A read that gets nothing changes only the consumer's seen time. An effect for each such read
 * would make an idle consumer wait for the replicas and the disk again and again. */
static bool is_only_seen(struct call *call, const struct group_place *place,
                         const struct delivery *delivery)
{
    const struct stream_group *group = place->group;
    struct stream_consumer *consumer =
        delivery->count > 0 || stream_id_compare(delivery->last_id, group->last_id) > 0
            ? NULL
            : group_find_consumer(group, delivery->consumer);
    return consumer != NULL && call_time_ms(call) < consumer->replicated_ms + SEEN_LAG_MS_MAX &&
           consumer_note_seen(call, place->key, consumer);
}

bool group_deliver(struct call *call, const struct group_place *place, struct delivery *delivery,
                   size_t savepoint)
{
    struct stream_group *group = place->group;
    if (is_only_seen(call, place, delivery)) {
        return true;
    }
    const size_t wanted = delivery->count;
    const uint32_t consumers = group->consumer_count;
    struct stream *stream = keyspace_stream_change(call->keys, place->key, place->hash);
    const bool delivered = deliver(group, delivery, call_time_ms(call));
    if (delivered) {
        if (group->consumer_count > consumers) {
            call_event(call, EVENT_STREAM, "xgroup-createconsumer", place->key);
        }
        group_touch(group);
        for (size_t i = 0; i < delivery->count && delivery->is_new; i++) {
            group_advance(group, stream, delivery->ids[i]);
        }
        if (stream_id_compare(delivery->last_id, group->last_id) > 0) {
            group->last_id = delivery->last_id;
        }
        effect_deliver(call, place, delivery);
    }
    keyspace_stream_changed(call->keys, stream);
    if (!delivered || delivery->count < wanted) {
        reply_undo(call, savepoint);
        call_reply_no_memory(call);
        return false;
    }
    return true;
}

/* Reads the state of an effect. The ids are appended to the list. */
static bool read_state(struct call *call, struct delivery *delivery, struct stream_group *group,
                       uint64_t *now_ms, struct id_list *ids)
{
    struct reader state;
    reader_init(&state, call->argv[4]);
    *now_ms = read_u64(&state);
    delivery->delivered_ms = read_u64(&state);
    struct stream_id last_id = {.ms = read_u64(&state)};
    last_id.seq = read_u64(&state);
    int64_t entries_read = (int64_t)read_u64(&state);
    delivery->deliveries = read_u32(&state);
    uint8_t flags = read_u8(&state);
    delivery->counts_on = (flags & COUNTS_ON) != 0;
    delivery->again = (flags & AGAIN) != 0;
    while (reader_left(&state) > 0 && !state.failed) {
        struct stream_id id = {.ms = read_u64(&state)};
        id.seq = read_u64(&state);
        if (!state.failed && !id_list_add(ids, id)) {
            call_reply_no_memory(call);
            return false;
        }
    }
    if (reader_finish(&state) != TORC_OK) {
        reply_error(call->reply, "ERR malformed delivery");
        return false;
    }
    group_touch(group);
    group->last_id = last_id;
    group->entries_read = entries_read;
    delivery->ids = ids->items;
    delivery->count = ids->count;
    return true;
}

void torc_deliver_command(struct call *call)
{
    struct group_place place;
    struct delivery delivery = {.consumer = call->argv[3]};
    struct id_list ids;
    uint64_t now_ms;
    if (call_defer_bytes(call, call->argv[4].size) ||
        !group_require(call, 1, call->argv[2], "", &place)) {
        return;
    }
    id_list_init(&ids);
    struct stream *stream = keyspace_stream_change(call->keys, place.key, place.hash);
    if (read_state(call, &delivery, place.group, &now_ms, &ids)) {
        if (deliver(place.group, &delivery, now_ms) && delivery.count == ids.count) {
            call_effect_verbatim(call);
            reply_ok(call->reply);
        } else {
            call_reply_no_memory(call);
        }
    }
    keyspace_stream_changed(call->keys, stream);
    id_list_deinit(&ids);
}
