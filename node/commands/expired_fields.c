#include "node/commands/expired_fields.h"

#include "node/commands/stream_id_text.h"
#include "node/store/types/stream/stream.h"
#include "node/store/types/stream/stream_messages.h"
#include "node/store/types/stream/stream_producers.h"

#include <assert.h>
#include <string.h>

#define FORGET_AT_ONCE 128 /* expired messages; about 50 microseconds */

struct removal {
    struct call *call;
    struct bytes key;
};

static void record_effect(void *context, const struct bytes *names, size_t count)
{
    const struct removal *removal = context;
    struct bytes argv[2 + FIELDS_EXPIRED_MAX];
    argv[0] = BYTES_LITERAL(EFFECT_FIELDS_EXPIRED);
    argv[1] = removal->key;
    memcpy(argv + 2, names, count * sizeof(*names));
    removal->call->expired_fields += (uint32_t)count;
    call_event(removal->call, EVENT_HASH, "hexpired", removal->key);
    call_effect_expiry(removal->call, 2 + count, argv);
}

static struct object *find_rest(const struct call *call, struct bytes key, uint64_t hash)
{
    struct object *object = keyspace_find(call->keys, key, hash);
    if (object == NULL) {
        call_event(call, EVENT_GENERIC, "del", key);
    }
    return object;
}

/* Forgets a bounded number of the stream's expired messages, and records the effect. */
static void forget_messages(struct call *call, struct bytes key, uint64_t hash,
                            const struct stream *stream)
{
    const struct producers *producers = stream->producers;
    struct sent_message message;
    struct stream_id last;
    size_t count = 0;
    bool more = producers != NULL && producers_seek(producers, STREAM_ID_MIN, &message);
    for (; more && count < FORGET_AT_ONCE &&
           object_expired_at(producers_expiry_ms(producers, message.id), call->now_ms);
         count++) {
        last = message.id;
        more = producers_next(producers, &message);
    }
    if (count > 0) {
        char id[STREAM_ID_TEXT_SIZE];
        const struct bytes argv[] = {
            BYTES_LITERAL("torc.forget"), key, {id, stream_id_format(id, last)}};
        keyspace_stream_forget(call->keys, key, hash, last);
        call_effect_without_event(call, 3, argv);
    }
}

struct object *expired_fields_remove(struct call *call, struct bytes key, uint64_t hash)
{
    struct object *object = keyspace_find(call->keys, key, hash);
    if (object_type(object) == OBJECT_STREAM) {
        forget_messages(call, key, hash, object_stream(object));
        return object;
    }
    struct removal removal = {call, key};
    keyspace_hash_expire(call->keys, key, hash, call->now_ms, record_effect, &removal);
    return find_rest(call, key, hash);
}

struct object *expired_fields_remove_named(struct call *call, struct object *object,
                                           struct field_arguments fields)
{
    if (object == NULL || call->applying || !object_has_fields_due(object, call->now_ms)) {
        return object;
    }
    struct removal removal = {call, call->argv[1]};
    for (size_t i = 0; i < fields.count && object != NULL; i++) {
        const struct bytes *name = field_argument(call, fields, i);
        uint64_t expire_at_ms;
        if (hash_find_expiry(object, *name, &expire_at_ms) &&
            object_expired_at(expire_at_ms, call->now_ms)) {
            const bool removed = keyspace_hash_remove(call->keys, removal.key, call->hash, *name);
            assert(removed);
            record_effect(&removal, name, 1);
            object = find_rest(call, removal.key, call->hash);
        }
    }
    return object;
}
