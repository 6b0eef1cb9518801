#include "client/api/get_or_load.h"

#include "base/error.h"
#include "client/api/call_build.h"
#include "client/api/helper.h"
#include "client/api/last_error.h"
#include "client/api/load_lease.h"
#include "client/api/load_request.h"
#include "client/api/near_get.h"
#include "client/engine/clock.h"

#include <assert.h>
#include <math.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <xxhash.h>

#define LOAD_STAMP_COUNT 64

struct loads {
    pthread_mutex_t lock;
    pthread_cond_t ended; /* a load has ended */
    struct load *first;   /* under the lock; the loads that are running, few */
    /* Numbers of ended loads, by hash of the key. A thread that read the cache before a load ended
     * sees another number now, and has to read it again before it loads. Written with the lock,
     * read without. */
    _Atomic uint64_t stamps[LOAD_STAMP_COUNT];
};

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
};

/* A key that is being loaded. */
struct load {
    struct load *next;
    struct loading_key loading; /* borrows the key from the loading thread */
    struct load_lease lease;    /* only the loading thread uses it */
    unsigned users;             /* the loading thread, and those that wait for it */
    bool ended;
    int result;
    struct torc_value value; /* owned */
};

struct loads *loads_create(void)
{
    struct loads *loads = calloc(1, sizeof(*loads));
    if (loads != NULL) {
        (void)pthread_mutex_init(&loads->lock, NULL);
        (void)pthread_cond_init(&loads->ended, NULL);
    }
    return loads;
}

void loads_abandon(struct loads *loads)
{
    (void)pthread_mutex_init(&loads->lock, NULL);
    (void)pthread_cond_init(&loads->ended, NULL);
    loads->first = NULL;
}

void loads_destroy(struct loads *loads)
{
    if (loads == NULL) {
        return;
    }
    assert(loads->first == NULL);
    (void)pthread_cond_destroy(&loads->ended);
    (void)pthread_mutex_destroy(&loads->lock);
    free(loads);
}

static bool is_outdated(const struct load *load)
{
    return atomic_load(&load->loading.was_written);
}

/* A load that began before the handle wrote the key is not found: its value may be out of date. */
static struct load *find(const struct loads *loads, struct bytes key)
{
    struct load *load = loads->first;
    while (load != NULL && (!bytes_equal(load->loading.key, key) || is_outdated(load))) {
        load = load->next;
    }
    return load;
}

/* Lock held. */
static void release_load(struct load *load)
{
    load->users--;
    if (load->users == 0) {
        torc_value_free(&load->value);
        free(load);
    }
}

/* Lock held. Waits for another thread's load, and copies its result. */
static int wait_for_load(struct loads *loads, struct load *load, struct torc_value *value)
{
    load->users++;
    while (!load->ended) {
        (void)pthread_cond_wait(&loads->ended, &loads->lock);
    }
    int result = load->result;
    if (result == TORC_OK) {
        result = torc_value_set(value, (struct torc_bytes){load->value.data, load->value.size});
    }
    release_load(load);
    return result;
}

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
    struct call *calls[2] = {NULL, NULL};
    int result = call_build_bytes(handle, &calls[0], get, 2);
    if (result == TORC_OK) {
        result = call_build_bytes(handle, &calls[1], ttl, 2);
    }
    if (result == TORC_OK) {
        result = load_request_run(request, calls, 2);
    }
    if (result == TORC_OK) {
        *reply = calls[0]->reply;
        calls[0]->reply = NULL;
        if (calls[1]->reply->type == REDIS_REPLY_INTEGER) {
            *left_ms = calls[1]->reply->integer;
        }
    }
    for (size_t i = 0; i < 2; i++) {
        if (calls[i] != NULL) {
            call_release(calls[i]);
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

/* Lock held. Until end_load no other thread loads the key. NULL without memory. */
static struct load *begin_load(struct loads *loads, struct bytes key)
{
    struct load *load = calloc(1, sizeof(*load));
    if (load != NULL) {
        load->loading.key = key;
        load->users = 1;
        load->next = loads->first;
        loads->first = load;
    }
    return load;
}

/* Hands the answer to the threads that wait for it. They need not wait until it is stored. */
static void publish(struct loads *loads, struct load *load, const struct lookup *answer)
{
    struct torc_value copy = {NULL, 0};
    int result = answer->result;
    if (result == TORC_OK) {
        result = torc_value_set(&copy, (struct torc_bytes){answer->value.data, answer->value.size});
    }
    (void)pthread_mutex_lock(&loads->lock);
    load->result = result;
    load->value = copy;
    load->ended = true;
    (void)pthread_cond_broadcast(&loads->ended);
    (void)pthread_mutex_unlock(&loads->lock);
}

static void end_load(struct torc *handle, struct load *load, _Atomic uint64_t *stamp)
{
    struct loads *loads = handle->loads;
    (void)pthread_mutex_lock(&loads->lock);
    struct load **link = &loads->first;
    while (*link != NULL && *link != load) {
        link = &(*link)->next;
    }
    if (*link == load) { /* unless the loader has forked, and this is the child */
        *link = load->next;
    }
    atomic_fetch_add_explicit(stamp, 1, memory_order_release);
    (void)pthread_mutex_unlock(&loads->lock);

    /* Writes had to be noticed for as long as a thread could find the load. */
    handle_lock(handle);
    own_writes_unwatch(handle, &load->loading);
    handle_unlock(handle);

    (void)pthread_mutex_lock(&loads->lock);
    release_load(load);
    (void)pthread_mutex_unlock(&loads->lock);
}

/* What the key held when it was read; borrowed from the lookup. data NULL: nothing. */
static struct bytes stored_bytes(const struct lookup *lookup)
{
    if (lookup->stored && lookup->result == TORC_ENOTFOUND) {
        return (struct bytes){absent_marker, ABSENT_SIZE};
    }
    return (struct bytes){lookup->value.data, lookup->value.size};
}

static struct lookup call_loader(const struct load_request *request)
{
    const struct torc_load_options *options = request->options;
    const struct torc_bytes key = {request->key.data, request->key.size};
    struct lookup loaded = {0};
    loaded.result = options->load(request->handle, key, &loaded.value, options->context);
    if (loaded.result != TORC_OK) {
        torc_value_free(&loaded.value);
    } else if (loaded.value.data == NULL) {
        loaded.result = TORC_ENOTFOUND;
    }
    return loaded;
}

/* Puts the loader's result into the cache, unless the key was written meanwhile. */
static void store(struct load_request *request, struct load *load, const struct lookup *cached,
                  const struct lookup *loaded)
{
    const struct bytes old = stored_bytes(cached);
    const int result = is_outdated(load) ? TORC_ESTALE : loaded->result;
    if (load->lease.key != NULL) {
        load_lease_finish(request, old, &load->lease, result, loaded->value);
    } else if (result == TORC_OK && cached->writable && request->lease_ms == 0) {
        load_request_store(request, old, loaded->value);
    }
    if (result == TORC_ENOTFOUND && request->options->absent_ttl_ms > 0) {
        load_request_delete(request, old);
        remember_absence(request);
    }
    /* Another thread may have written between the check above and the store. */
    if (result != TORC_ESTALE && is_outdated(load)) {
        load_request_delete(request, stored_bytes(loaded));
        forget_absence(request);
    }
}

/* Calls the loader, publishes what is known then, and stores it in the cache. If the loader fails
 * and there is an answer already, keeps that. */
static void load_and_store(struct load_request *request, struct load *load, struct lookup *answer)
{
    const struct lookup loaded = call_loader(request);
    const bool replaces = loaded.result == TORC_OK || answer->result == TORC_EAGAIN;
    publish(request->handle->loads, load, replaces ? &loaded : answer);
    store(request, load, answer, &loaded);
    if (replaces) {
        torc_value_free(&answer->value);
        *answer = loaded;
    }
}

/* Takes the key's lease, if the request uses one. False: this process need not load, and `answer`
 * is final. */
static bool await_turn(struct load_request *request, struct load *load, struct lookup *answer)
{
    struct torc_value value = {NULL, 0};
    if (request->lease_ms == 0 || !answer->writable) {
        return true;
    }
    switch (load_lease_acquire(request, stored_bytes(answer), &load->lease, &value)) {
    case LEASE_HELD: return true;
    case LEASE_DENIED: return !answer->stored;
    case LEASE_LOADED: answer->result = read_cached(NULL, &value); break;
    case LEASE_ABSENT: answer->result = TORC_ENOTFOUND; break;
    case LEASE_UNSUPPORTED: answer->result = TORC_EUNSUPPORTED; break;
    }
    torc_value_free(&answer->value);
    answer->value = value;
    return false;
}

/* Replaces the answer by the result of the loader, or of another thread's load of the key. If there
 * is an answer and another thread is reloading it, keeps the answer. `seen` is the stamp from
 * before the cache was read. */
static void load_once(struct load_request *request, _Atomic uint64_t *stamp, uint64_t seen,
                      struct lookup *answer)
{
    struct loads *loads = request->handle->loads;
    const bool wanted = answer->result == TORC_EAGAIN;
    (void)pthread_mutex_lock(&loads->lock);
    struct load *load = find(loads, request->key);
    if (load != NULL) {
        if (wanted) {
            answer->result = wait_for_load(loads, load, &answer->value);
        }
        (void)pthread_mutex_unlock(&loads->lock);
        return;
    }
    load = begin_load(loads, request->key);
    const bool changed = atomic_load_explicit(stamp, memory_order_relaxed) != seen;
    (void)pthread_mutex_unlock(&loads->lock);
    if (load == NULL) {
        answer->result = wanted ? TORC_ENOMEM : answer->result;
        return;
    }
    handle_lock(request->handle);
    own_writes_watch(request->handle, &load->loading);
    handle_unlock(request->handle);
    /* A load has ended since the cache was read: read it again. */
    if (changed && answer->writable && request->cache_ms > 0) {
        torc_value_free(&answer->value);
        *answer = read_cache(request);
    }
    if ((answer->result == TORC_EAGAIN || answer->early) && await_turn(request, load, answer)) {
        load_and_store(request, load, answer);
    } else {
        publish(loads, load, answer);
    }
    end_load(request->handle, load, stamp);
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
    struct load_request request = {.handle = handle,
                                   .key = {key.data, key.size},
                                   .options = options,
                                   .lease_ms = lease_ms,
                                   .cache_ms = handle->options.timeout_ms};
    _Atomic uint64_t *stamp =
        &handle->loads->stamps[XXH3_64bits(key.data, key.size) % LOAD_STAMP_COUNT];
    const uint64_t seen = atomic_load_explicit(stamp, memory_order_acquire);
    struct lookup answer = read_cache(&request);
    if (answer.result == TORC_EINVAL || answer.result == TORC_ETOOBIG) {
        return answer.result;
    }
    if (answer.result == TORC_EAGAIN || answer.early) {
        load_once(&request, stamp, seen, &answer);
    }
    *value = answer.value;
    if (answer.result == TORC_EUNSUPPORTED && lease_ms > 0) {
        return last_error_set(
            handle, answer.result,
            "loading: a lease needs EVAL, and access to the key's name with a suffix");
    }
    last_error_begin(handle);
    return answer.result == TORC_OK
               ? TORC_OK
               : last_error_set(handle, answer.result, "loading: %s", torc_strerror(answer.result));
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
