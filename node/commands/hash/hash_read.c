/*
 * Commands that read one hash.
 */
#include "node/commands/common.h"
#include "node/commands/expired_fields.h"
#include "node/commands/handlers.h"
#include "node/commands/shared/members.h"
#include "node/store/types/hash/hash.h"

#define TIMES_PER_STEP 64 /* expiry times that are read as fast as one member */

static struct member_source hash_source(const struct call *call)
{
    return (struct member_source){
        .count = hash_count, .scan = hash_scan, .random = hash_random, .now_ms = call->now_ms};
}

/* Also counts the expired fields that remain in the hash, which may be NULL. False after
 * call_defer. */
static bool counted_source(struct call *call, const struct object *object,
                           struct member_source *out)
{
    *out = hash_source(call);
    if (object != NULL && object_has_fields_due(object, call->now_ms)) {
        if (call_defer(call, hash_count(object) / TIMES_PER_STEP)) {
            return false;
        }
        out->expired_count = hash_expired_count(object, call->now_ms);
    }
    return true;
}

/* The hash of the first key, to be read; *wrong after it has replied WRONGTYPE. */
static struct object *find_hash_read(struct call *call, bool *wrong)
{
    return find_typed_read(call, call->argv[1], call->hash, OBJECT_HASH, wrong);
}

static void reply_value_of(struct call *call, const struct object *object, struct bytes name)
{
    struct number_scratch scratch;
    struct hash_field field;
    if (!find_live_field(call, object, name, &scratch, &field)) {
        reply_null(call->reply);
    } else if (!call_defer_copy(call, field.value.size)) {
        reply_bulk(call->reply, field.value);
    }
}

void hget_command(struct call *call)
{
    bool wrong;
    const struct object *object = find_hash_read(call, &wrong);
    if (!wrong) {
        reply_value_of(call, object, call->argv[2]);
    }
}

void hmget_command(struct call *call)
{
    bool wrong;
    const struct object *object = find_hash_read(call, &wrong);
    if (wrong || call_defer(call, call->argc)) {
        return;
    }
    reply_array(call->reply, call->argc - 2);
    for (size_t i = 2; i < call->argc; i++) {
        reply_value_of(call, object, call->argv[i]);
    }
}

void hexists_command(struct call *call)
{
    bool wrong;
    const struct object *object = find_hash_read(call, &wrong);
    if (!wrong) {
        reply_integer(call->reply, has_live_field(call, object, call->argv[2]) ? 1 : 0);
    }
}

void hstrlen_command(struct call *call)
{
    bool wrong;
    struct number_scratch scratch;
    struct hash_field field = {0};
    const struct object *object = find_hash_read(call, &wrong);
    if (!wrong) {
        bool found = find_live_field(call, object, call->argv[2], &scratch, &field);
        reply_integer(call->reply, found ? (int64_t)field.value.size : 0);
    }
}

void hlen_command(struct call *call)
{
    bool wrong;
    const struct object *object = find_hash_read(call, &wrong);
    struct member_source source;
    if (!wrong && counted_source(call, object, &source)) {
        reply_integer(call->reply, object == NULL ? 0 : (int64_t)source_count(object, &source));
    }
}

static void reply_field(void *context, struct bytes field, struct bytes value)
{
    (void)value;
    reply_bulk(context, field);
}

static void reply_value(void *context, struct bytes field, struct bytes value)
{
    (void)field;
    reply_bulk(context, value);
}

static void reply_both(void *context, struct bytes field, struct bytes value)
{
    reply_bulk(context, field);
    reply_bulk(context, value);
}

static void reply_all(struct call *call, bool map, member_visitor *visit)
{
    bool wrong;
    const struct object *object = find_hash_read(call, &wrong);
    if (wrong) {
        return;
    }
    size_t count = object == NULL ? 0 : hash_count(object);
    struct member_source source;
    if (defer_members(call, object, count, count) || !counted_source(call, object, &source)) {
        return;
    }
    count -= source.expired_count;
    map ? reply_map(call->reply, count) : reply_array(call->reply, count);
    if (object != NULL) {
        source_scan(object, &source, 0, SIZE_MAX, visit, call->reply);
    }
}

void hkeys_command(struct call *call)
{
    reply_all(call, false, reply_field);
}

void hvals_command(struct call *call)
{
    reply_all(call, false, reply_value);
}

void hgetall_command(struct call *call)
{
    reply_all(call, true, reply_both);
}

void hrandfield_command(struct call *call)
{
    bool wrong;
    struct draw draw;
    if (!draw_parse(call, "withvalues", &draw)) {
        return;
    }
    const struct object *object = find_hash_read(call, &wrong);
    struct member_source source;
    if (!wrong && counted_source(call, object, &source) &&
        !call_defer(call, source.expired_count)) {
        const bool empty = object == NULL || source_count(object, &source) == 0;
        draw_reply(call, empty ? NULL : object, &source, &draw);
    }
}

void hscan_command(struct call *call)
{
    const struct member_source source = hash_source(call);
    members_scan_command(call, OBJECT_HASH, &source, true);
}
