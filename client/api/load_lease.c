#include "client/api/load_lease.h"

#include "base/error.h"
#include "client/api/backoff.h"
#include "client/api/helper.h"
#include "client/api/lease_return.h"
#include "client/engine/handle.h"
#include "client/rules/lease_key.h"
#include "client/rules/reply.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

/* Both scripts get the key and its lease key. Their last argument is missing for an absent key.
 *
 * A loader that finds no value leaves the word "absent" in the lease key for a second. Otherwise
 * the waiting processes would all load, one after the other. Only a process that has waited
 * believes it. Older releases take any other word for a holder, so there can be no more words.
 *
 * While another process holds the lease, the reply is an array with its token. */
static const char acquire_script[] = "local token, lease_ms, has_waited, old = unpack(ARGV) "
                                     "local value = redis.call('GET', KEYS[1]) "
                                     "if value and value ~= old then return value end "
                                     "local holder = redis.call('GET', KEYS[2]) "
                                     "if holder and holder ~= 'absent' then return {holder} end "
                                     "if holder and has_waited == '1' then return 2 end "
                                     "redis.call('SET', KEYS[2], token, 'PX', lease_ms) "
                                     "return 3";
enum { ACQUIRE_ABSENT = 2, ACQUIRE_HELD = 3 };

/* The value is the first write, because a full server refuses only the first write of a script. */
static const char finish_script[] =
    "local token, action, value, ttl_ms, old = unpack(ARGV) "
    "if redis.call('GET', KEYS[2]) ~= token then return 0 end "
    "local now = redis.pcall('GET', KEYS[1]) "
    "if now ~= (old or false) then action = 'none' end "
    "if action == 'set' and ttl_ms == '0' then redis.pcall('SET', KEYS[1], value) "
    "elseif action == 'set' then redis.pcall('SET', KEYS[1], value, 'PX', ttl_ms) end "
    "redis.call('DEL', KEYS[2]) "
    "if action == 'absent' then redis.call('SET', KEYS[2], 'absent', 'PX', 1000) end "
    "return 1";
enum { FINISH_LOST = 0, FINISH_CONFIRMED = 1 };

static bool says(const redisReply *reply, int number)
{
    return reply != NULL && reply->type == REDIS_REPLY_INTEGER && reply->integer == number;
}

/* The token in a reply to acquire_script; data NULL if no other process holds the lease. */
static struct bytes holder_of(const redisReply *reply)
{
    return reply_bytes(reply != NULL && reply->elements == 1 ? reply->element[0] : NULL);
}

static struct bytes key_of(const struct load_request *request, const struct load_lease *lease)
{
    return (struct bytes){lease->key, request->key.size + LEASE_SUFFIX_SIZE};
}

static struct bytes token_of(const struct load_lease *lease)
{
    return (struct bytes){lease->token, sizeof(lease->token)};
}

static redisReply *ask_for_lease(struct load_request *request, struct bytes old,
                                 struct load_lease *lease, bool has_waited)
{
    char lease_ms[TTL_TEXT_SIZE];
    (void)snprintf(lease_ms, sizeof(lease_ms), "%u", request->lease_ms);
    const struct bytes argv[] = {
        BYTES_LITERAL("EVAL"), bytes_of(acquire_script),         BYTES_LITERAL("2"),
        request->key,          key_of(request, lease),           token_of(lease),
        bytes_of(lease_ms),    bytes_of(has_waited ? "1" : "0"), old};
    lease->asked_tick = loads_raise_tick(request->handle->loads);
    redisReply *reply = load_request_ask(request, argv, old.data == NULL ? 8 : 9);
    if (request->is_uncertain) {
        lease_return_start(request, key_of(request, lease), token_of(lease), false);
    }
    return reply;
}

static void free_reply_at(redisReply **reply)
{
    torc_reply_free(*reply);
}

/* Asks until nobody else holds the lease, or the load has waited enough. Returns the last reply, or
 * NULL. */
static redisReply *ask_until_free(struct load_request *request, struct load *load, struct bytes old,
                                  struct load_lease *lease)
{
    struct backoff backoff = backoff_begin((uint64_t)LOADS_AWAITED_MAX * request->lease_ms);
    const uint64_t cache_ms = request->cache_ms;
    bool has_new_holder = false;
    ON_EXIT(free_reply_at)
    redisReply *reply = ask_for_lease(request, old, lease, request->awaited_count > 0);
    while (holder_of(reply).data != NULL && old.data == NULL &&
           load_may_wait(load, has_new_holder) && backoff_wait(request->handle, &backoff)) {
        request->cache_ms = cache_ms; /* it has waited for a loader, not for the cache */
        redisReply *next = ask_for_lease(request, old, lease, true);
        has_new_holder = !bytes_equal(holder_of(reply), holder_of(next));
        if (has_new_holder) {
            backoff_shorten(&backoff);
        }
        torc_reply_free(reply);
        reply = next;
    }
    redisReply *last = reply;
    reply = NULL;
    return last;
}

static void forget(struct load_lease *lease)
{
    free(lease->key);
    lease->key = NULL;
}

enum lease_outcome load_lease_acquire(struct load_request *request, struct load *load,
                                      struct bytes old, struct load_lease *lease,
                                      struct torc_value *value)
{
    redisReply *reply = NULL;
    lease->key = malloc(request->key.size + LEASE_SUFFIX_SIZE);
    if (lease->key != NULL && random_hex(lease->token) == TORC_OK) {
        (void)lease_key_write(lease->key, request->key);
        reply = ask_until_free(request, load, old, lease);
    }
    enum lease_outcome outcome = LEASE_DENIED;
    if (says(reply, ACQUIRE_HELD)) {
        outcome = LEASE_HELD;
        lease->is_granted = true;
    } else if (says(reply, ACQUIRE_ABSENT)) {
        outcome = LEASE_ABSENT;
    } else if (reply != NULL && reply->type == REDIS_REPLY_STRING) {
        helper_take_string(value, reply);
        outcome = LEASE_LOADED;
    } else if (load_request_is_unsupported(reply)) {
        outcome = LEASE_UNSUPPORTED;
    }
    torc_reply_free(reply);
    if (outcome != LEASE_HELD) {
        forget(lease);
    }
    return outcome;
}

void load_lease_abandon(const struct load_request *request, struct load_lease *lease)
{
    if (lease->key != NULL) {
        lease_return_start(request, key_of(request, lease), token_of(lease), lease->is_granted);
        forget(lease);
    }
}

bool load_lease_finish(struct load_request *request, struct bytes old, struct load_lease *lease,
                       int result, struct torc_value value)
{
    assert(lease->key != NULL);
    char ttl[TTL_TEXT_SIZE];
    const char *action = "none";
    if (result == TORC_OK) {
        action = "set";
    } else if (result == TORC_ENOTFOUND) {
        action = "absent";
    }
    const struct bytes argv[] = {BYTES_LITERAL("EVAL"),
                                 bytes_of(finish_script),
                                 BYTES_LITERAL("2"),
                                 request->key,
                                 key_of(request, lease),
                                 token_of(lease),
                                 bytes_of(action),
                                 {value.data, value.size},
                                 load_request_ttl(request, ttl),
                                 old};
    lease->asked_tick = loads_raise_tick(request->handle->loads);
    redisReply *reply = load_request_ask(request, argv, old.data == NULL ? 9 : 10);
    const bool is_confirmed = says(reply, FINISH_CONFIRMED);
    if (is_confirmed || says(reply, FINISH_LOST)) {
        forget(lease);
    } else {
        load_lease_abandon(request, lease);
    }
    torc_reply_free(reply);
    return is_confirmed;
}

int torc_invalidate(struct torc *handle, struct torc_bytes key)
{
    int result = helper_begin(handle, helper_is_valid(key));
    if (result != TORC_OK) {
        return result;
    }
    if (key.size > REQUEST_BULK_SIZE_MAX) {
        return helper_fail(handle, TORC_ETOOBIG, "DEL");
    }
    char *name = malloc(key.size + LEASE_SUFFIX_SIZE);
    if (name == NULL) {
        return helper_fail(handle, TORC_ENOMEM, "DEL");
    }
    const struct bytes argv[] = {BYTES_LITERAL("DEL"), lease_key_write(name, helper_bytes(key)),
                                 helper_bytes(key)};
    result = helper_run_integer(handle, argv, 3, NULL);
    free(name);
    return result;
}
