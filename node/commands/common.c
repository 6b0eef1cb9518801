#include "node/commands/common.h"

#include "base/limits.h"
#include "node/resp/number.h"
#include "replication/copy.h"

#include <assert.h>

struct object *find_typed_read(struct call *call, struct bytes key, uint64_t hash,
                               enum object_type type, bool *wrong)
{
    *wrong = false;
    struct object *object = call_find_read(call, key, hash);
    if (object != NULL && object_type(object) != type) {
        *wrong = true;
        call_reply_wrong_type(call);
        return NULL;
    }
    return object;
}

struct object *find_unnoticed(struct call *call, struct bytes key, uint64_t hash)
{
    struct object *object = call_find(call, key, hash);
    if (object == NULL) {
        call->misses++;
    } else {
        call->hits++;
    }
    return object;
}

void effect_set(struct call *call, struct bytes key, struct bytes value, uint64_t expire_at_ms)
{
    char text[NUMBER_INT64_SIZE];
    struct bytes argv[] = {BYTES_LITERAL("SET"), key, value, BYTES_LITERAL("PXAT"), {text, 0}};
    if (expire_at_ms == 0) {
        call_effect(call, 3, argv);
        return;
    }
    argv[4].size = format_uint64(text, expire_at_ms);
    call_effect(call, 5, argv);
}

void effect_expire_at(struct call *call, struct bytes key, uint64_t expire_at_ms)
{
    if (expire_at_ms == 0) {
        const struct bytes argv[] = {BYTES_LITERAL("PERSIST"), key};
        call_effect(call, 2, argv);
        return;
    }
    char text[NUMBER_INT64_SIZE];
    const struct bytes argv[] = {
        BYTES_LITERAL("PEXPIREAT"), key, {text, format_uint64(text, expire_at_ms)}};
    call_effect(call, 3, argv);
}

void reply_object_string(struct call *call, const struct object *object)
{
    char scratch[OBJECT_SCRATCH_SIZE];
    reply_bulk(call->reply, object_string(object, scratch));
}

bool reply_string_or_defer(struct call *call, const struct object *object)
{
    char scratch[OBJECT_SCRATCH_SIZE];
    struct bytes string = object_string(object, scratch);
    if (TORC_UNLIKELY(call_defer_copy(call, string.size))) {
        return false;
    }
    reply_bulk(call->reply, string);
    return true;
}

bool defer_members(struct call *call, const struct object *container, size_t count, size_t total)
{
    return count > 0 && call->may_defer &&
           (call_defer_copy(call, object_memory(container) / total * count) ||
            call_defer(call, count));
}

void reply_header_before(struct call *call, size_t mark, size_t end)
{
    char header[REPLY_HEADER_SIZE_MAX];
    const struct buf *out = call->reply->out;
    const size_t size = buf_size(out) - end;
    if (!out->failed) {
        assert(size <= sizeof(header));
        char *at = buf_head(out) + mark;
        memcpy(header, buf_head(out) + end, size);
        memmove(at + size, at, end - mark);
        memcpy(at, header, size);
    }
}

void reply_array_before(struct call *call, size_t mark, size_t count)
{
    const size_t end = reply_mark(call);
    reply_array(call->reply, count);
    reply_header_before(call, mark, end);
}

bool string_size_ok(struct call *call, uint64_t size, uint64_t more)
{
    if (size <= REQUEST_BULK_SIZE_MAX && more <= REQUEST_BULK_SIZE_MAX - size) {
        return true;
    }
    reply_error(call->reply, "ERR string exceeds maximum allowed size (proto-max-bulk-len)");
    return false;
}

bool known_everywhere(struct call *call, const char *feature)
{
    if (call->copy == NULL || call->applying || call->copy->level >= 1) {
        return true;
    }
    reply_error(call->reply, "ERR %s can be used once all nodes of the cluster run this release",
                feature);
    return false;
}

void reply_lines(struct call *call, const char *const *lines, size_t count)
{
    reply_array(call->reply, count);
    for (size_t i = 0; i < count; i++) {
        reply_simple(call->reply, lines[i]);
    }
}
