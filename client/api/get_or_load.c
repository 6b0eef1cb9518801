/* torc_get_or_load and torc_get_or_load_leased: read the cache, and else load and store. */
#include "torc/torc.h"

#include "base/error.h"
#include "client/api/call_build.h"
#include "client/api/helper.h"
#include "client/api/last_error.h"
#include "client/api/load_lease.h"
#include "client/api/load_request.h"
#include "client/api/near_get.h"
#include "client/api/running_loads.h"
#include "client/engine/clock.h"
#include "client/engine/handle.h"

#include <math.h>

/* What released versions stored in the cache for a key that the loader did not find. */
static const char absent_marker[] = "\0torc.absent";
#define ABSENT_SIZE (sizeof(absent_marker) - 1)

/* What the near cache or the server knows of a key. */
struct lookup {
    int result;    /* 0 with `value`; TORC_ENOTFOUND: the key is known not to exist; TORC_EAGAIN:
                      nothing is known; TORC_EINVAL, TORC_ETOOBIG: the key is invalid */
    bool early;    /* reload the key, although there is a value */
    bool writable; /* the cache was read, and the key holds nothing that is no string */
    bool stored;   /* the cache holds a string */
    struct torc_value value; /* owned */
    uint64_t fresh_tick;     /* see running_loads.h */
};

/* What a call holds. */
struct attempt {
    struct load_request request;
    struct lookup answer;
    struct load *load; /* its own; may be NULL */
    struct load_lease lease;
    struct torc_value loaded; /* the loader's, until it is the answer */
};

static void remember_absence(const struct load_request *request)
{
    struct torc *handle = request->handle;
    const uint64_t ttl_ms = load_request_jitter(request, request->options->absent_ttl_ms);
    const uint64_t now_ms = clock_now_ms();
    handle_lock(handle);
    absent_keys_add(&handle->absent_keys, request->key, now_ms,
                    ttl_ms < UINT64_MAX - now_ms ? now_ms + ttl_ms : UINT64_MAX);
    handle_unlock(handle);
}

/* The server has a value: should it lose it, an absence from before would be out of date. */
static void forget_absence(const struct load_request *request)
{
    struct torc *handle = request->handle;
    if (request->options->absent_ttl_ms > 0) {
        handle_lock(handle);
        absent_keys_forget(&handle->absent_keys, request->key);
        handle_unlock(handle);
    }
}

static bool is_remembered_absent(const struct load_request *request)
{
    struct torc *handle = request->handle;
    if (request->options->absent_ttl_ms == 0) {
        return false;
    }
    handle_lock(handle);
    const bool absent = absent_keys_has(&handle->absent_keys, request->key, clock_now_ms());
    handle_unlock(handle);
    return absent;
}

/* Reads the key from the near cache or the server. 0, with the value in *value or in *reply; or the
 * error. *left_ms is the time to live; negative if there is none, or without `early_ms`. */
static int read_key(struct load_request *request, redisReply **reply, struct torc_value *value,
                    long long *left_ms)
{
    struct torc *handle = request->handle;
    *left_ms = -1;
    if (request->options->early_ms == 0) {
        const uint64_t began_ms = clock_now_ms();
        const int result =
            near_get(handle, request->key, began_ms + request->cache_ms, value, reply);
        load_request_spend(request, began_ms);
        return result == TORC_ENOTFOUND ? TORC_OK : result;
    }
    const struct bytes get[] = {BYTES_LITERAL("GET"), request->key};
    const struct bytes ttl[] = {BYTES_LITERAL("PTTL"), request->key};
    ON_EXIT(call_release_at) struct call *get_call = NULL;
    ON_EXIT(call_release_at) struct call *ttl_call = NULL;
    int result = call_build_bytes(handle, &get_call, get, 2);
    if (result == TORC_OK) {
        result = call_build_bytes(handle, &ttl_call, ttl, 2);
    }
    if (result == TORC_OK) {
        result = load_request_run(request, (struct call *[]){get_call, ttl_call}, 2);
    }
    if (result == TORC_OK) {
        *reply = get_call->reply;
        get_call->reply = NULL;
        if (ttl_call->reply->type == REDIS_REPLY_INTEGER) {
            *left_ms = ttl_call->reply->integer;
        }
    }
    return result;
}

/* True for a random caller, with a probability that grows as the key comes closer to its end. So
 * one caller reloads the key before all miss it. (Vattani, Chierichetti, Lowenstein: Optimal
 * Probabilistic Cache Stampede Prevention, 2015, with beta 1.) */
static bool is_early(struct torc *handle, uint64_t early_ms, long long left_ms)
{
    if (early_ms == 0 || left_ms < 0) {
        return false;
    }
    handle_lock(handle);
    const double draw = 1 - prng_unit(&handle->prng);
    handle_unlock(handle);
    return -log(draw) * (double)early_ms >= (double)left_ms;
}

/* Sets *value from a reply to GET, if there is one. Released versions of this library stored a
 * marker for keys that their loader did not find. */
static int read_cached(redisReply *reply, struct torc_value *value)
{
    if (reply != NULL && reply->type == REDIS_REPLY_STRING) {
        helper_take_string(value, reply);
    }
    if (value->data == NULL) {
        return TORC_EAGAIN;
    }
    if (value->size == ABSENT_SIZE && memcmp(value->data, absent_marker, ABSENT_SIZE) == 0) {
        torc_value_free(value);
        return TORC_ENOTFOUND;
    }
    return TORC_OK;
}

static struct lookup read_cache(struct load_request *request)
{
    struct lookup answer = {.result = TORC_EAGAIN};
    redisReply *reply = NULL;
    long long left_ms;
    const int result = read_key(request, &reply, &answer.value, &left_ms);
    if (result == TORC_OK && (reply == NULL || reply->type != REDIS_REPLY_ERROR)) {
        answer.result = read_cached(reply, &answer.value);
        answer.writable = true;
        if (reply != NULL && answer.result == TORC_OK) {
            forget_absence(request);
        }
        answer.stored = answer.result != TORC_EAGAIN;
        answer.early =
            answer.stored && is_early(request->handle, request->options->early_ms, left_ms);
    } else if (result == TORC_EINVAL || result == TORC_ETOOBIG) {
        answer.result = result;
    } /* else: load it, although the cache cannot be read */
    if (answer.result == TORC_EAGAIN && is_remembered_absent(request)) {
        answer.result = TORC_ENOTFOUND;
    }
    torc_reply_free(reply);
    return answer;
}

/* What the key held when it was read; borrowed from the lookup. data NULL: nothing. */
static struct bytes stored_bytes(const struct lookup *lookup)
{
    if (lookup->stored && lookup->result == TORC_ENOTFOUND) {
        return (struct bytes){absent_marker, ABSENT_SIZE};
    }
    return (struct bytes){lookup->value.data, lookup->value.size};
}

static struct lookup call_loader(struct attempt *attempt)
{
    const struct load_request *request = &attempt->request;
    const struct torc_load_options *options = request->options;
    const struct torc_bytes key = {request->key.data, request->key.size};
    struct lookup loaded = {.fresh_tick = load_start_loader(attempt->load)};
    loaded.result = options->load(request->handle, key, &attempt->loaded, options->context);
    loaded.value = attempt->loaded;
    if (loaded.result != TORC_OK) {
        torc_value_free(&attempt->loaded);
        loaded.value = attempt->loaded;
    } else if (loaded.value.data == NULL) {
        loaded.result = TORC_ENOTFOUND;
    }
    return loaded;
}

/* Puts the loader's result into the cache, unless the key was written meanwhile. True if the server
 * has confirmed the lease. */
static bool store(struct attempt *attempt, const struct lookup *loaded)
{
    struct load_request *request = &attempt->request;
    const struct bytes old = stored_bytes(&attempt->answer);
    const int result = load_is_outdated(attempt->load) ? TORC_ESTALE : loaded->result;
    bool is_confirmed = false;
    DEFER_CANCELLATION(); /* or an outdated value could stay in the cache */
    if (attempt->lease.key != NULL) {
        is_confirmed = load_lease_finish(request, old, &attempt->lease, result, loaded->value);
    } else if (result == TORC_OK && attempt->answer.writable && request->lease_ms == 0) {
        load_request_store(request, old, loaded->value);
    }
    if (result == TORC_ENOTFOUND && request->options->absent_ttl_ms > 0) {
        load_request_delete(request, old);
        remember_absence(request);
    }
    /* Another thread may have written between the check above and the store. */
    if (result != TORC_ESTALE && load_is_outdated(attempt->load)) {
        load_request_delete(request, stored_bytes(loaded));
        forget_absence(request);
    }
    return is_confirmed;
}

static void publish(struct load *load, const struct lookup *answer)
{
    load_publish(load, answer->result, answer->value, answer->fresh_tick);
}

/* Calls the loader, publishes what is known then, and stores it in the cache. If the loader fails
 * and there is an answer already, keeps that. The lease says nothing about such an answer, which
 * was read before. */
static void load_and_store(struct attempt *attempt)
{
    struct lookup *answer = &attempt->answer;
    const struct lookup loaded = call_loader(attempt);
    const bool replaces = loaded.result == TORC_OK || answer->result == TORC_EAGAIN;
    publish(attempt->load, replaces ? &loaded : answer);
    const bool is_confirmed = store(attempt, &loaded);
    if (!replaces) {
        return;
    }
    if (is_confirmed) {
        load_confirm(attempt->load, attempt->lease.asked_tick);
    }
    torc_value_free(&answer->value);
    *answer = loaded;
    attempt->loaded = (struct torc_value){NULL, 0};
}

/* Takes the key's lease, if the request uses one. False: this process need not load, and the answer
 * is final. */
static bool await_turn(struct attempt *attempt)
{
    struct lookup *answer = &attempt->answer;
    struct torc_value value = {NULL, 0};
    if (attempt->request.lease_ms == 0 || !answer->writable) {
        return true;
    }
    switch (load_lease_acquire(&attempt->request, attempt->load, stored_bytes(answer),
                               &attempt->lease, &value)) {
    case LEASE_HELD: return true;
    case LEASE_DENIED: return !answer->stored;
    case LEASE_LOADED: answer->result = read_cached(NULL, &value); break;
    case LEASE_ABSENT: answer->result = TORC_ENOTFOUND; break;
    case LEASE_UNSUPPORTED: answer->result = TORC_EUNSUPPORTED; break;
    }
    torc_value_free(&answer->value);
    answer->value = value;
    answer->fresh_tick = attempt->lease.asked_tick;
    return false;
}

/* Replaces the answer by the result of the loader, or of another thread's load of the key. If there
 * is an answer and another thread is reloading it, keeps the answer. */
static void load_once(struct attempt *attempt)
{
    struct load_request *request = &attempt->request;
    struct loads *loads = request->handle->loads;
    struct lookup *answer = &attempt->answer;
    const bool waits = answer->result == TORC_EAGAIN;
    if (!load_join_or_begin(request, waits, &answer->result, &answer->value, &attempt->load)) {
        return;
    }
    if (attempt->load == NULL) {
        answer->result = waits ? TORC_ENOMEM : answer->result;
        return;
    }
    if (loads_have_ended_since(loads, request->key, request->began_tick) && answer->writable &&
        request->cache_ms > 0) {
        const uint64_t fresh_tick = loads_raise_tick(loads);
        torc_value_free(&answer->value);
        *answer = read_cache(request);
        answer->fresh_tick = fresh_tick;
    }
    if ((answer->result == TORC_EAGAIN || answer->early) && await_turn(attempt)) {
        load_and_store(attempt);
    } else {
        publish(attempt->load, answer);
    }
}

static void end_attempt(struct attempt *attempt)
{
    load_lease_abandon(&attempt->request, &attempt->lease);
    if (attempt->load != NULL) {
        load_end(attempt->load);
    }
    torc_value_free(&attempt->answer.value);
    torc_value_free(&attempt->loaded);
}

static int get_or_load(struct torc *handle, struct torc_bytes key,
                       const struct torc_load_options *options, unsigned lease_ms,
                       struct torc_value *value)
{
    if (value != NULL) {
        *value = (struct torc_value){NULL, 0};
    }
    if (handle == NULL) {
        return TORC_EINVAL;
    }
    last_error_begin(handle);
    if (value == NULL || key.data == NULL || options == NULL || options->load == NULL) {
        return last_error_set(handle, TORC_EINVAL, "an argument is NULL");
    }
    outage_poll(handle);
    ON_EXIT(end_attempt)
    struct attempt attempt = {.request = {.handle = handle,
                                          .key = {key.data, key.size},
                                          .options = options,
                                          .lease_ms = lease_ms,
                                          .cache_ms = handle->options.timeout_ms,
                                          .began_tick = loads_read_tick(handle->loads)}};
    attempt.answer = read_cache(&attempt.request);
    if (attempt.answer.result == TORC_EINVAL || attempt.answer.result == TORC_ETOOBIG) {
        return attempt.answer.result;
    }
    if (attempt.answer.result == TORC_EAGAIN || attempt.answer.early) {
        load_once(&attempt);
    }
    const int result = attempt.answer.result;
    *value = attempt.answer.value;
    attempt.answer.value = (struct torc_value){NULL, 0};
    if (result == TORC_EUNSUPPORTED && lease_ms > 0) {
        return last_error_set(
            handle, result,
            "loading: a lease needs EVAL, and access to the key's name with a suffix");
    }
    last_error_begin(handle);
    return result == TORC_OK ? TORC_OK
                             : last_error_set(handle, result, "loading: %s", torc_strerror(result));
}

int torc_get_or_load(struct torc *handle, struct torc_bytes key,
                     const struct torc_load_options *options, struct torc_value *value)
{
    return get_or_load(handle, key, options, 0, value);
}

int torc_get_or_load_leased(struct torc *handle, struct torc_bytes key,
                            const struct torc_load_options *options, unsigned lease_ms,
                            struct torc_value *value)
{
    return get_or_load(handle, key, options, lease_ms > 0 ? lease_ms : LOAD_LEASE_MS_DEFAULT,
                       value);
}
