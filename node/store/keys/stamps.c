#include "node/store/keys/stamps.h"

#include "node/store/keys/store_thread.h"

#define CLOCK_TICKS 4096u /* while as many keys come as there are: fine enough for any order */
/* So many new keys of one batch may get the same time, but only a share of a full node's keys. */
#define TIED_KEYS_MAX 64u
#define TIED_SHARE 128u
/* The small queue's share of the bytes; where it starts is S3-FIFO's own. */
#define SHARE_START ((uint32_t)(0.10 * UINT32_MAX))
#define SHARE_MIN ((uint32_t)(0.05 * UINT32_MAX))
#define SHARE_MAX ((uint32_t)(0.50 * UINT32_MAX))
#define FINE_SHIFT 6u /* 64 ms */
#define MINUTE_MS 60000u
#define FREQUENCY_FACTOR 10u /* Redis's lfu-log-factor */
#define FREQUENCY_MAX 255u

static uint32_t seconds_mark(uint64_t now_ms)
{
    return (uint32_t)(now_ms / 1000) & 0xffffff;
}

void eviction_init(struct eviction *eviction)
{
    atomic_init(&eviction->kind, STAMP_SECONDS);
    atomic_init(&eviction->clock, 1);
    atomic_init(&eviction->clock_mask, 0);
    atomic_init(&eviction->share_step, 0);
    atomic_init(&eviction->small_share, SHARE_START);
    atomic_init(&eviction->key_count, 0);
    atomic_init(&eviction->lap_began, 0);
    atomic_init(&eviction->lap_evictions, 0);
    atomic_init(&eviction->lap_count, 0);
    for (size_t i = 0; i < OVERDUE_LAPS; i++) {
        atomic_init(&eviction->lap_ticks[i], STAMP_TIME); /* so that no key is overdue yet */
    }
    atomic_init(&eviction->ticks_of_laps, OVERDUE_LAPS * STAMP_TIME);
    atomic_init(&eviction->now_ms, STAMP_START_MS);
    ghosts_init(&eviction->ghosts);
}

void eviction_deinit(struct eviction *eviction)
{
    ghosts_deinit(&eviction->ghosts);
}

enum stamp_kind stamp_kind_of(enum eviction_policy policy)
{
    enum stamp_kind kind = STAMP_SECONDS;
    switch (policy) {
    case EVICTION_S3FIFO: kind = STAMP_QUEUES; break;
    case EVICTION_HIT_DENSITY: kind = STAMP_DENSITY; break;
    case EVICTION_LRU:
    case EVICTION_VOLATILE_LRU: kind = STAMP_FINE; break;
    case EVICTION_LFU:
    case EVICTION_VOLATILE_LFU: kind = STAMP_FREQUENCY; break;
    case EVICTION_NONE:
    case EVICTION_TTL:
    case EVICTION_RANDOM:
    case EVICTION_VOLATILE_RANDOM: break;
    }
    return kind;
}

void eviction_set_kind(struct eviction *eviction, enum stamp_kind kind)
{
    if (kind != eviction_kind(eviction)) {
        atomic_store_explicit(&eviction->kind, (int)kind, memory_order_relaxed);
    }
}

void eviction_fit_clock(struct eviction *eviction, size_t key_count)
{
    uint32_t mask = 0;
    while ((size_t)mask + 1 < key_count / CLOCK_TICKS) {
        mask = mask * 2 + 1;
    }
    atomic_store_explicit(&eviction->clock_mask, mask, memory_order_relaxed);
}

void eviction_resize(struct eviction *eviction, size_t key_count)
{
    size_t keys = key_count == 0 ? 1 : key_count;
    eviction_fit_clock(eviction, keys);
    atomic_store_explicit(&eviction->share_step, (uint32_t)(UINT32_MAX / keys),
                          memory_order_relaxed);
    atomic_store_explicit(&eviction->key_count, (uint32_t)keys, memory_order_relaxed);
    if (eviction_kind(eviction) == STAMP_QUEUES) {
        ghosts_resize(&eviction->ghosts, keys);
    }
}

void eviction_post(struct held_ticks *ticks)
{
    struct eviction *eviction = ticks->eviction;
    if (ticks->count == 0) {
        return;
    }
    /* An exchange, because a clock that went back would make the newest keys look oldest. */
    uint32_t clock = eviction_clock(eviction);
    while (!atomic_compare_exchange_weak(&eviction->clock, &clock,
                                         (clock - 1 + ticks->count) % STAMP_TIME + 1)) {
    }
    int64_t share =
        atomic_load_explicit(&eviction->small_share, memory_order_relaxed) + ticks->share;
    share = share < SHARE_MIN ? SHARE_MIN : share > SHARE_MAX ? SHARE_MAX : share;
    atomic_store_explicit(&eviction->small_share, (uint32_t)share, memory_order_relaxed);
    *ticks = (struct held_ticks){.eviction = eviction};
}

/* Advances the clock for `keys` new keys, and changes the small queue's share. */
static void tick(struct eviction *eviction, uint32_t keys, int64_t share)
{
    struct held_ticks *held = &store_thread()->ticks;
    if (held->eviction != eviction) {
        eviction_post(&(struct held_ticks){eviction, 1, share});
        return;
    }
    held->count++;
    held->share += share;
    const uint32_t all = atomic_load_explicit(&eviction->key_count, memory_order_relaxed);
    if (held->count * keys >= TIED_KEYS_MAX || (all != 0 && held->count >= all / TIED_SHARE)) {
        eviction_post(held);
    }
}

/* The stamp of a key that is new. One that was here of late was evicted too soon: it goes to the
 * main queue, and the queue that it fell out of gets more room. A key falls out of the smaller
 * ghosts sooner, so that one found there counts for more. All threads read clock and share, so only
 * a sample of the keys changes them, each for all keys that it stands for. */
static uint32_t admit(struct eviction *eviction, uint64_t hash)
{
    const enum ghost ghost = ghosts_take(&eviction->ghosts, hash);
    const uint32_t mask = atomic_load_explicit(&eviction->clock_mask, memory_order_relaxed);
    if ((hash & mask) == 0) {
        const int64_t step =
            atomic_load_explicit(&eviction->share_step, memory_order_relaxed) * ((int64_t)mask + 1);
        tick(eviction, mask + 1,
             ghost == GHOST_OF_SMALL  ? step
             : ghost == GHOST_OF_MAIN ? -step * GHOST_SMALL_WORDS / GHOST_MAIN_WORDS
                                      : 0);
    }
    return stamp_of(ghost != GHOST_NONE ? STAMP_MAIN : 0, 0, eviction_clock(eviction));
}

/* Not inlined, so that most touches need no stack. */
static __attribute__((noinline)) uint32_t touch_first(struct eviction *eviction,
                                                      const struct object *object)
{
    return admit(eviction, key_hash(object_key(object)));
}

static uint32_t touch_queues(struct eviction *eviction, uint32_t stamp, const struct object *object)
{
    if (TORC_UNLIKELY(stamp == 0)) {
        return touch_first(eviction, object);
    }
    return stamp_after_hit(eviction, stamp);
}

void eviction_advance(struct eviction *eviction, uint64_t hash)
{
    const uint32_t mask = atomic_load_explicit(&eviction->clock_mask, memory_order_relaxed);
    if ((hash & mask) == 0) {
        tick(eviction, mask + 1, 0);
    }
}

uint32_t eviction_recent_ticks(const struct eviction *eviction)
{
    const uint32_t keys = atomic_load_explicit(&eviction->key_count, memory_order_relaxed);
    /* The keys are not counted before the first eviction. */
    return (keys == 0 || keys > CLOCK_TICKS ? CLOCK_TICKS : keys) / 4;
}

uint32_t stamp_of_unknown_density(const struct eviction *eviction)
{
    const uint32_t time = (eviction_clock(eviction) - eviction_recent_ticks(eviction)) & STAMP_TIME;
    return stamp_of(0, 0, time == 0 ? 1 : time);
}

static uint32_t admit_density(struct eviction *eviction, uint64_t hash)
{
    eviction_advance(eviction, hash);
    return stamp_of(0, 0, eviction_clock(eviction));
}

static __attribute__((noinline)) uint32_t touch_density(struct eviction *eviction, uint32_t stamp,
                                                        const struct object *object)
{
    if (TORC_UNLIKELY(stamp == 0)) {
        return admit_density(eviction, key_hash(object_key(object)));
    }
    const uint32_t hits = stamp_density_hits(stamp);
    return stamp_of(0, hits < DENSITY_HITS_MAX ? hits + 1 : hits, eviction_clock(eviction));
}

/* Uniform below the bound. */
static uint32_t draw_noise(uint32_t bound)
{
    uint64_t *noise = &store_thread()->noise;
    *noise = *noise * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (uint32_t)(((*noise >> 32) * bound) >> 32);
}

unsigned stamp_frequency(uint32_t stamp, uint64_t now_ms)
{
    uint32_t minutes = (uint32_t)(now_ms / MINUTE_MS - (stamp >> 8)) & 0xffff;
    unsigned frequency = stamp & FREQUENCY_MAX;
    if (minutes == 0xffff) {
        return frequency; /* the thread that has stamped it had already seen the next minute */
    }
    return minutes >= frequency ? 0 : frequency - minutes;
}

uint32_t stamp_of_frequency(unsigned frequency, uint64_t now_ms)
{
    return (uint32_t)(now_ms / MINUTE_MS & 0xffff) << 8 | frequency;
}

static __attribute__((noinline)) uint32_t touch_frequency(uint32_t stamp, uint64_t now_ms)
{
    unsigned frequency = stamp == 0 ? FREQUENCY_NEW : stamp_frequency(stamp, now_ms);
    unsigned above = frequency > FREQUENCY_NEW ? frequency - FREQUENCY_NEW : 0;
    if (stamp != 0 && frequency < FREQUENCY_MAX && draw_noise(above * FREQUENCY_FACTOR + 1) == 0) {
        frequency++;
    }
    return stamp_of_frequency(frequency, now_ms);
}

uint32_t eviction_touch(struct eviction *eviction, uint32_t stamp, const struct object *object,
                        uint64_t now_ms)
{
    /* No switch, so that the usual kinds are tested first. */
    const enum stamp_kind kind = eviction_kind(eviction);
    if (TORC_LIKELY(kind == STAMP_QUEUES)) {
        return touch_queues(eviction, stamp, object);
    }
    if (kind == STAMP_SECONDS || kind == STAMP_FINE) {
        return stamp_of_time(eviction, now_ms);
    }
    return kind == STAMP_FREQUENCY ? touch_frequency(stamp, now_ms)
                                   : touch_density(eviction, stamp, object);
}

uint32_t eviction_admit(struct eviction *eviction, uint64_t hash, uint64_t now_ms)
{
    switch (eviction_kind(eviction)) {
    case STAMP_SECONDS:
    case STAMP_FINE: break;
    case STAMP_QUEUES: return admit(eviction, hash);
    case STAMP_FREQUENCY: return stamp_of_frequency(FREQUENCY_NEW, now_ms);
    case STAMP_DENSITY: return admit_density(eviction, hash);
    }
    return stamp_of_time(eviction, now_ms);
}

uint32_t stamp_of_time(const struct eviction *eviction, uint64_t then_ms)
{
    return eviction_kind(eviction) == STAMP_FINE ? (uint32_t)(then_ms >> FINE_SHIFT) & 0xffffff
                                                 : seconds_mark(then_ms);
}

uint64_t stamp_age_ms(const struct eviction *eviction, uint32_t stamp, uint64_t now_ms)
{
    uint32_t age = (stamp_of_time(eviction, now_ms) - stamp) & 0xffffff;
    /* Another thread may have stamped it with a later time: that is not 194 days of idling. */
    if (age > 0xff0000) {
        return 0;
    }
    return eviction_kind(eviction) == STAMP_FINE ? (uint64_t)age << FINE_SHIFT
                                                 : (uint64_t)age * 1000;
}

/* Of all threads that see the end of a lap, only one gets here. */
static void end_lap(struct eviction *eviction)
{
    const uint32_t clock = eviction_clock(eviction);
    const uint32_t ticks = (clock - atomic_exchange(&eviction->lap_began, clock)) & STAMP_TIME;
    const uint32_t lap = atomic_fetch_add(&eviction->lap_count, 1) % OVERDUE_LAPS;
    const uint32_t oldest = atomic_exchange(&eviction->lap_ticks[lap], ticks);
    atomic_fetch_add(&eviction->ticks_of_laps, ticks - oldest);
}

void eviction_count_turnover(struct eviction *eviction, uint64_t hash)
{
    const uint32_t mask = atomic_load_explicit(&eviction->clock_mask, memory_order_relaxed);
    const uint32_t all = atomic_load_explicit(&eviction->key_count, memory_order_relaxed);
    if ((hash & mask) != 0 || all == 0) {
        return;
    }
    uint32_t evicted = atomic_fetch_add(&eviction->lap_evictions, mask + 1) + mask + 1;
    if (evicted >= all / TURNOVER_LAPS &&
        atomic_compare_exchange_strong(&eviction->lap_evictions, &evicted, 0)) {
        end_lap(eviction);
    }
}

void eviction_remember(struct eviction *eviction, uint32_t stamp, uint64_t hash)
{
    ghosts_add(&eviction->ghosts, hash, (stamp & STAMP_MAIN) != 0 ? GHOST_OF_MAIN : GHOST_OF_SMALL);
}
