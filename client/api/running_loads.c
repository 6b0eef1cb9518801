#include "client/api/running_loads.h"

#include "base/error.h"
#include "client/engine/clock.h"
#include "client/engine/handle.h"

#include <assert.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <xxhash.h>

#define KEY_CLASS_COUNT 64

struct loads {
    pthread_mutex_t lock;
    pthread_cond_t changed; /* a load has taken a step */
    struct load *first;     /* under the lock; the newest first; few */
    _Atomic uint64_t tick;
    _Atomic uint64_t end_ticks[KEY_CLASS_COUNT]; /* of the last load, by the hash of its key */
};

void loads_abandon(struct loads *loads)
{
    pthread_condattr_t attributes;
    (void)pthread_condattr_init(&attributes);
    (void)pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    (void)pthread_cond_init(&loads->changed, &attributes);
    (void)pthread_condattr_destroy(&attributes);
    (void)pthread_mutex_init(&loads->lock, NULL);
    loads->first = NULL;
}

struct loads *loads_create(void)
{
    struct loads *loads = calloc(1, sizeof(*loads));
    if (loads != NULL) {
        loads_abandon(loads);
    }
    return loads;
}

void loads_destroy(struct loads *loads)
{
    if (loads == NULL) {
        return;
    }
    assert(loads->first == NULL);
    (void)pthread_cond_destroy(&loads->changed);
    (void)pthread_mutex_destroy(&loads->lock);
    free(loads);
}

/* ---- ticks ---- */

uint64_t loads_read_tick(const struct loads *loads)
{
    return atomic_load(&loads->tick);
}

uint64_t loads_raise_tick(struct loads *loads)
{
    return atomic_fetch_add(&loads->tick, 1) + 1;
}

static size_t class_of(struct bytes key)
{
    return XXH3_64bits(key.data, key.size) % KEY_CLASS_COUNT;
}

bool loads_have_ended_since(const struct loads *loads, struct bytes key, uint64_t tick)
{
    return atomic_load(&loads->end_ticks[class_of(key)]) > tick;
}

/* ---- waiting threads ---- */

bool load_is_outdated(const struct load *load)
{
    return atomic_load(&load->loading.was_written);
}

/* A leased call needs a load that respects other processes' leases. It gives up on a slow thread as
 * it does on a slow process. */
static bool is_worth_waiting_locked(const struct load *load, const struct load_request *request)
{
    return request->lease_ms == 0 || (load->lease_ms > 0 && clock_now_ms() < load->expires_ms);
}

/* A load that began before the handle wrote the key is not found: its value may be out of date. */
static struct load *find_locked(const struct loads *loads, const struct load_request *request)
{
    struct load *load = loads->first;
    while (load != NULL && (!bytes_equal(load->loading.key, request->key) ||
                            load_is_outdated(load) || !is_worth_waiting_locked(load, request))) {
        load = load->next;
    }
    return load;
}

static void release_locked(struct load *load)
{
    load->users--;
    if (load->users == 0) {
        torc_value_free(&load->value);
        free(load);
    }
}

static bool may_take_locked(const struct load *load, const struct load_request *request)
{
    return load->is_published && (request->lease_ms == 0 || request->began_tick < load->fresh_tick);
}

static void sleep_locked(struct loads *loads, uint64_t until_ms)
{
    if (until_ms == UINT64_MAX) {
        (void)pthread_cond_wait(&loads->changed, &loads->lock);
        return;
    }
    until_ms += TIMER_GRAIN_MS; /* the clock of deadlines is a little behind */
    const struct timespec until = {.tv_sec = (time_t)(until_ms / 1000),
                                   .tv_nsec = (long)(until_ms % 1000) * 1000000};
    (void)pthread_cond_timedwait(&loads->changed, &loads->lock, &until);
}

/* A thread that is cancelled in sleep_locked has the lock again. *awaited NULL: it has returned. */
static void leave_if_cancelled(struct load **awaited)
{
    if (*awaited != NULL) {
        struct loads *loads = (*awaited)->handle->loads;
        release_locked(*awaited);
        (void)pthread_mutex_unlock(&loads->lock);
    }
}

/* Waits for another thread's load. True: its result is copied. */
static bool join_locked(struct loads *loads, struct load *load, struct load_request *request,
                        int *result, struct torc_value *value)
{
    const unsigned awaited_before = load->awaited_count;
    const unsigned awaited_max = awaited_before + LOADS_AWAITED_MAX - request->awaited_count;
    load->awaited_max = awaited_max < load->awaited_max ? awaited_max : load->awaited_max;
    load->users++;
    ON_EXIT(leave_if_cancelled) struct load *awaited = load;
    while (!may_take_locked(load, request) && !load->has_ended &&
           is_worth_waiting_locked(load, request)) {
        sleep_locked(loads, request->lease_ms == 0 ? UINT64_MAX : load->expires_ms);
    }
    awaited = NULL;
    const bool takes = may_take_locked(load, request);
    if (takes) {
        *result = load->result;
    }
    if (takes && load->result == TORC_OK) {
        *result = torc_value_set(value, (struct torc_bytes){load->value.data, load->value.size});
    }
    request->awaited_count += 1 + load->awaited_count - awaited_before;
    release_locked(load);
    return takes;
}

/* NULL without memory. */
static struct load *begin_locked(struct loads *loads, const struct load_request *request)
{
    struct load *load = calloc(1, sizeof(*load));
    if (load == NULL) {
        return NULL;
    }
    load->handle = request->handle;
    load->loading.key = request->key;
    load->lease_ms = request->lease_ms;
    load->users = 1;
    if (request->awaited_count < LOADS_AWAITED_MAX) {
        load->awaited_max = LOADS_AWAITED_MAX - request->awaited_count;
    }
    load->expires_ms = UINT64_MAX;
    load->next = loads->first;
    loads->first = load;
    return load;
}

bool load_join_or_begin(struct load_request *request, bool waits, int *result,
                        struct torc_value *value, struct load **out)
{
    struct torc *handle = request->handle;
    struct loads *loads = handle->loads;
    (void)pthread_mutex_lock(&loads->lock);
    while (request->awaited_count < LOADS_AWAITED_MAX) {
        struct load *other = find_locked(loads, request);
        if (other == NULL) {
            break;
        }
        if (!waits || join_locked(loads, other, request, result, value)) {
            (void)pthread_mutex_unlock(&loads->lock);
            return false;
        }
    }
    *out = begin_locked(loads, request);
    (void)pthread_mutex_unlock(&loads->lock);
    if (*out != NULL) {
        handle_lock(handle);
        own_writes_watch(handle, &(*out)->loading);
        handle_unlock(handle);
    }
    return true;
}

/* ---- the loading thread ---- */

static struct loads *lock_loads(const struct load *load)
{
    struct loads *loads = load->handle->loads;
    (void)pthread_mutex_lock(&loads->lock);
    return loads;
}

static void wake_and_unlock(struct loads *loads)
{
    (void)pthread_cond_broadcast(&loads->changed);
    (void)pthread_mutex_unlock(&loads->lock);
}

bool load_may_wait(struct load *load, bool is_next)
{
    struct loads *loads = lock_loads(load);
    load->awaited_count += is_next;
    const bool may_wait = load->awaited_count < load->awaited_max;
    (void)pthread_mutex_unlock(&loads->lock);
    return may_wait;
}

uint64_t load_start_loader(struct load *load)
{
    if (load->lease_ms > 0) {
        struct loads *loads = lock_loads(load);
        load->expires_ms = clock_now_ms() + load->lease_ms;
        wake_and_unlock(loads);
    }
    return loads_raise_tick(load->handle->loads);
}

void load_publish(struct load *load, int result, struct torc_value value, uint64_t fresh_tick)
{
    struct torc_value copy = {NULL, 0};
    if (result == TORC_OK) {
        result = torc_value_set(&copy, (struct torc_bytes){value.data, value.size});
    }
    struct loads *loads = lock_loads(load);
    assert(!load->is_published);
    load->is_published = true;
    load->fresh_tick = fresh_tick;
    load->result = result;
    load->value = copy;
    wake_and_unlock(loads);
}

void load_confirm(struct load *load, uint64_t fresh_tick)
{
    struct loads *loads = lock_loads(load);
    load->fresh_tick = fresh_tick;
    wake_and_unlock(loads);
}

void load_end(struct load *load)
{
    struct torc *handle = load->handle;
    struct loads *loads = lock_loads(load);
    struct load **link = &loads->first;
    while (*link != NULL && *link != load) {
        link = &(*link)->next;
    }
    if (*link == load) { /* unless the loader has forked, and this is the child */
        *link = load->next;
    }
    load->has_ended = true;
    atomic_store(&loads->end_ticks[class_of(load->loading.key)], loads_raise_tick(loads));
    wake_and_unlock(loads);

    /* Writes had to be noticed for as long as a thread could find the load. */
    handle_lock(handle);
    own_writes_unwatch(handle, &load->loading);
    handle_unlock(handle);

    (void)lock_loads(load);
    release_locked(load);
    (void)pthread_mutex_unlock(&loads->lock);
}
