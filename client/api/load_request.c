#include "client/api/load_request.h"

#include "base/error.h"
#include "client/api/call_build.h"
#include "client/api/helper.h"
#include "client/api/submit.h"
#include "client/engine/clock.h"
#include "client/rules/reply.h"

#include <inttypes.h>
#include <stdio.h>

#define DELETE_IF_EQUAL_SCRIPT                                                                     \
    "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('DEL', KEYS[1]) end"

void load_request_spend(struct load_request *request, uint64_t since_ms)
{
    const uint64_t spent_ms = clock_now_ms() - since_ms;
    request->cache_ms -= spent_ms < request->cache_ms ? spent_ms : request->cache_ms;
}

int load_request_run(struct load_request *request, struct call **calls, size_t count)
{
    const uint64_t began_ms = clock_now_ms();
    for (size_t i = 0; i < count; i++) {
        call_make_optional(calls[i], began_ms + request->cache_ms);
    }
    const int result = submit_all_and_wait(request->handle, calls, count);
    load_request_spend(request, began_ms);
    return result;
}

redisReply *load_request_ask(struct load_request *request, const struct bytes *argv, size_t argc)
{
    ON_EXIT(call_release_at) struct call *call = NULL;
    request->is_uncertain = false;
    if (request->cache_ms == 0 || call_build_bytes(request->handle, &call, argv, argc) != TORC_OK) {
        return NULL;
    }
    call->no_fallback = true;
    (void)load_request_run(request, &call, 1);
    request->is_uncertain = call_is_uncertain(call);
    redisReply *reply = call->reply;
    call->reply = NULL;
    return reply;
}

bool load_request_is_unsupported(const redisReply *reply)
{
    return reply != NULL &&
           (reply_is_error(reply, "ERR syntax error") ||
            reply_is_error(reply, "ERR unknown command") || reply_is_error(reply, "NOPERM "));
}

uint64_t load_request_jitter(const struct load_request *request, uint64_t ttl_ms)
{
    handle_lock(request->handle);
    const uint64_t less_ms = prng_below(&request->handle->prng, ttl_ms / 10 + 1);
    handle_unlock(request->handle);
    return ttl_ms - less_ms;
}

struct bytes load_request_ttl(const struct load_request *request, char text[TTL_TEXT_SIZE])
{
    (void)snprintf(text, TTL_TEXT_SIZE, "%" PRIu64,
                   load_request_jitter(request, request->options->ttl_ms));
    return bytes_of(text);
}

/* False if the command is unsupported, so that another one should be tried. */
static bool try_write(struct load_request *request, const struct bytes *argv, size_t argc)
{
    redisReply *reply = load_request_ask(request, argv, argc);
    const bool is_supported = !load_request_is_unsupported(reply);
    torc_reply_free(reply);
    return is_supported;
}

void load_request_store(struct load_request *request, struct bytes old, struct torc_value value)
{
    char text[TTL_TEXT_SIZE];
    const struct bytes ttl = load_request_ttl(request, text);
    const struct bytes loaded = {value.data, value.size};
    struct bytes set[7] = {BYTES_LITERAL("SET"), request->key, loaded, BYTES_LITERAL("PX"), ttl};
    const size_t condition_at = request->options->ttl_ms > 0 ? 5 : 3;
    if (old.data == NULL) {
        set[condition_at] = BYTES_LITERAL("NX");
        (void)try_write(request, set, condition_at + 1);
        return;
    }
    set[condition_at] = BYTES_LITERAL("IFEQ");
    set[condition_at + 1] = old;
    const struct bytes eval[] = {BYTES_LITERAL("EVAL"),
                                 BYTES_LITERAL(SET_IF_EQUAL_SCRIPT),
                                 BYTES_LITERAL("1"),
                                 request->key,
                                 old,
                                 loaded,
                                 ttl};
    if (!try_write(request, set, condition_at + 2) && !try_write(request, eval, 7)) {
        set[condition_at] = BYTES_LITERAL("XX"); /* this notices a DEL, at least */
        (void)try_write(request, set, condition_at + 1);
    }
}

void load_request_delete(struct load_request *request, struct bytes old)
{
    const struct bytes if_equal[] = {BYTES_LITERAL("DELIFEQ"), request->key, old};
    const struct bytes eval[] = {BYTES_LITERAL("EVAL"), BYTES_LITERAL(DELETE_IF_EQUAL_SCRIPT),
                                 BYTES_LITERAL("1"), request->key, old};
    const struct bytes plain[] = {BYTES_LITERAL("DEL"), request->key};
    if (old.data != NULL && !try_write(request, if_equal, 3) && !try_write(request, eval, 5)) {
        (void)try_write(request, plain, 2);
    }
}
