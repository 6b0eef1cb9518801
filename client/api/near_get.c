#include "client/api/near_get.h"

#include "base/error.h"
#include "client/api/call_build.h"
#include "client/api/helper.h"
#include "client/api/submit.h"
#include "client/api/watch.h"
#include "client/engine/clock.h"
#include "client/engine/near_cache.h"
#include "client/rules/reply.h"

/* Asks the server. 0, or the error; the reply is in the call. */
static int ask(struct torc *handle, struct call *call)
{
    handle_lock(handle);
    /* The callback thread takes reports of changes while no thread waits. */
    const int result = callbacks_start_thread(handle);
    handle_unlock(handle);
    call->near_cacheable = result == TORC_OK;
    call->read_from = TORC_READ_PRIMARY;
    return submit_and_wait(handle, call);
}

/* Reads the key without the near cache. */
static int get(struct torc *handle, const struct bytes argv[2], uint64_t optional_until_ms,
               redisReply **reply)
{
    ON_EXIT(call_release_at) struct call *call = NULL;
    int result = call_build_bytes(handle, &call, argv, 2);
    if (result == TORC_OK) {
        call_make_optional(call, optional_until_ms);
        result = submit_and_wait(handle, call);
        *reply = call->reply;
        call->reply = NULL;
    }
    return result;
}

int near_get(struct torc *handle, struct bytes key, uint64_t optional_until_ms,
             struct torc_value *value, redisReply **reply)
{
    const struct bytes argv[] = {BYTES_LITERAL("GET"), key};
    if (handle->near_cache == NULL || key.size > NEAR_KEY_SIZE_MAX || watch_is_running()) {
        return get(handle, argv, optional_until_ms, reply);
    }
    struct near_table *values = near_cache_table(handle->near_cache);
    const struct near_key near_key = near_key_of(key);
    const uint64_t stale_ms = handle->options.near_stale_ms;
    const uint64_t now_ms = clock_now_ms();
    /* The clock begins at 0 when the machine starts, which may be less than stale_ms ago. */
    const uint64_t since_ms = now_ms > stale_ms ? now_ms - stale_ms : 0;
    int result = near_table_get(values, &near_key, since_ms, value);
    if (result != TORC_EAGAIN) {
        return result == TORC_OK ? TORC_OK : helper_fail(handle, result, "GET");
    }
    struct near_value reading = {.read_ms = now_ms, .ticket = near_table_ticket(values, &near_key)};
    ON_EXIT(call_release_at) struct call *call = NULL;
    result = call_build_bytes(handle, &call, argv, 2);
    if (result != TORC_OK) {
        return result;
    }
    call_make_optional(call, optional_until_ms);
    result = ask(handle, call);
    if (result == TORC_OK) {
        *reply = call->reply;
        call->reply = NULL;
        reading.source = call->near_source;
        reading.generation = call->near_generation;
        reading.value = reply_bytes(*reply);
        if (reading.source != NULL &&
            ((*reply)->type == REDIS_REPLY_STRING || (*reply)->type == REDIS_REPLY_NIL)) {
            near_table_put(values, &near_key, &reading);
        }
    }
    return result;
}

int torc_near_stats(struct torc *handle, struct torc_near_stats *stats)
{
    if (stats != NULL) {
        *stats = (struct torc_near_stats){0};
    }
    int result = helper_begin(handle, stats != NULL);
    if (result != TORC_OK || handle->near_cache == NULL) {
        return result;
    }
    near_table_count(near_cache_table(handle->near_cache), stats);
    handle_lock(handle);
    near_cache_count_nodes(handle->near_cache, stats);
    handle_unlock(handle);
    return TORC_OK;
}
