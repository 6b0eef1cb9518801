/* What the store notes of accesses, and what it can tell of them. */
#include "node/store/keys/keyspace.h"

#define HOT_MS 10000
#define PREPARED_BYTES_MAX (512u * 1024) /* at a time: their page faults take about 0.3 ms */
#define TIME_STEP_MS 8                   /* divides the unit of each kind of stamp */

static struct eviction *eviction_of(struct keyspace *keys)
{
    return keyspace_database(keys)->eviction;
}

static uint64_t now_ms(struct keyspace *keys)
{
    return eviction_now_ms(eviction_of(keys));
}

static bool tells_time(enum stamp_kind kind)
{
    return kind == STAMP_SECONDS || kind == STAMP_FINE;
}

bool eviction_is_in_effect(enum eviction_policy policy, bool limited)
{
    return limited || stamp_kind_of(policy) == STAMP_FREQUENCY;
}

void store_set_eviction(struct store *store, enum eviction_policy policy, bool limited)
{
    eviction_set_kind(store->eviction, eviction_is_in_effect(policy, limited)
                                           ? stamp_kind_of(policy)
                                           : STAMP_SECONDS);
}

void store_fit_eviction(struct store *store, size_t key_count)
{
    eviction_resize(store->eviction, key_count);
}

void store_fit_clock(struct store *store, size_t key_count)
{
    if (atomic_load_explicit(&store->eviction->key_count, memory_order_relaxed) == 0) {
        eviction_fit_clock(store->eviction, key_count);
    }
}

void store_prepare_eviction(struct store *store, size_t key_count)
{
    if (eviction_kind(store->eviction) == STAMP_QUEUES) {
        ghosts_prepare(&store->eviction->ghosts, key_count, PREPARED_BYTES_MAX);
    }
}

size_t store_eviction_memory(const struct store *store)
{
    return ghosts_memory(&store->eviction->ghosts);
}

const void *store_ghost_address(const struct store *store, uint64_t hash)
{
    return ghosts_address(&store->eviction->ghosts, hash);
}

void store_set_time(struct store *store, uint64_t monotonic_ms)
{
    /* All threads read this cache line at each access, so it is written seldom. */
    const uint64_t time_ms = STAMP_START_MS + monotonic_ms - monotonic_ms % TIME_STEP_MS;
    if (time_ms != eviction_now_ms(store->eviction)) {
        atomic_store_explicit(&store->eviction->now_ms, time_ms, memory_order_relaxed);
    }
}

void keyspace_touch(struct keyspace *keys, struct object *object)
{
    uint32_t stamp = object_stamp(object);
    struct eviction *eviction = eviction_of(keys);
    uint32_t touched = eviction_touch(eviction, stamp, object, eviction_now_ms(eviction));
    if (touched != stamp) {
        object_set_stamp(object, touched); /* else its cache line stays clean */
    }
}

bool keyspace_idle_ms(struct keyspace *keys, const struct object *object, uint64_t *idle_ms)
{
    *idle_ms = stamp_age_ms(eviction_of(keys), object_stamp(object), now_ms(keys));
    return tells_time(eviction_kind(eviction_of(keys)));
}

void keyspace_set_idle(struct keyspace *keys, struct object *object, uint64_t idle_ms)
{
    const uint64_t then_ms = now_ms(keys) - (idle_ms < STAMP_START_MS ? idle_ms : STAMP_START_MS);
    if (tells_time(eviction_kind(eviction_of(keys)))) {
        object_set_stamp(object, stamp_of_time(eviction_of(keys), then_ms));
    }
}

/* A new key has LFU's count, and each hit that S3-FIFO remembers adds one. A key in the main queue
 * has traded hits for its place there, so those count too. */
static unsigned frequency_in_queues(uint32_t stamp)
{
    return FREQUENCY_NEW + stamp_hits(stamp) + ((stamp & STAMP_MAIN) != 0 ? HITS_PROMOTING : 0);
}

static uint32_t hits_of_frequency(unsigned frequency, uint32_t hits_max)
{
    const unsigned hits = frequency > FREQUENCY_NEW ? frequency - FREQUENCY_NEW : 0;
    return hits < hits_max ? hits : hits_max;
}

bool keyspace_frequency(struct keyspace *keys, const struct object *object, unsigned *frequency)
{
    const uint32_t stamp = object_stamp(object);
    switch (eviction_kind(eviction_of(keys))) {
    case STAMP_SECONDS:
    case STAMP_FINE: return false;
    case STAMP_QUEUES: *frequency = frequency_in_queues(stamp); break;
    case STAMP_FREQUENCY: *frequency = stamp_frequency(stamp, now_ms(keys)); break;
    case STAMP_DENSITY: *frequency = FREQUENCY_NEW + stamp_density_hits(stamp); break;
    }
    return true;
}

void keyspace_set_frequency(struct keyspace *keys, struct object *object, unsigned frequency)
{
    uint32_t stamp = object_stamp(object);
    const uint32_t time = stamp & STAMP_TIME;
    switch (eviction_kind(eviction_of(keys))) {
    case STAMP_SECONDS:
    case STAMP_FINE: return;
    case STAMP_QUEUES: /* the key stays at its place in its queue */
        stamp = stamp_of(stamp & STAMP_MAIN, hits_of_frequency(frequency, STAMP_HITS_MAX), time);
        break;
    case STAMP_FREQUENCY: stamp = stamp_of_frequency(frequency, now_ms(keys)); break;
    case STAMP_DENSITY:
        stamp = stamp_of(0, hits_of_frequency(frequency, DENSITY_HITS_MAX), time);
        break;
    }
    object_set_stamp(object, stamp);
}

bool keyspace_is_hot(struct keyspace *keys, const struct object *object)
{
    const uint32_t stamp = object_stamp(object);
    switch (eviction_kind(eviction_of(keys))) {
    case STAMP_QUEUES: return stamp_hits(stamp) >= HITS_PROMOTING;
    case STAMP_FREQUENCY: return stamp_frequency(stamp, now_ms(keys)) > FREQUENCY_NEW + 1;
    case STAMP_DENSITY: /* its hits never decay */
        return stamp_density_hits(stamp) >= HITS_PROMOTING &&
               stamp_age_ticks(eviction_of(keys), stamp) <=
                   eviction_recent_ticks(eviction_of(keys));
    case STAMP_SECONDS:
    case STAMP_FINE: break;
    }
    return stamp != 0 && stamp_age_ms(eviction_of(keys), stamp, now_ms(keys)) < HOT_MS;
}
