/*
 * What the store remembers about accesses, to evict the right objects: a stamp of 24 bits in each
 * object, and the node-wide state by which stamps are read. Internal to the store. The policies are
 * in store.h; evictor.h chooses what to evict. Any thread, without a lock; but a stamp belongs to
 * its slot's lock.
 *
 *      policy            stamp
 *      s3fifo            main: 1 bit, hits: 2, time: 21, of the queues' clock
 *      hit-density       hits: 3, time of the last access: 21, of the same clock
 *      lru               time of the last access: 24, in 64 ms (wraps after 12 days)
 *      lfu               minute of the last decay: 16, logarithm of the hits: 8, as in Redis
 *      any other, none   time of the last access: 24, in seconds (194 days)
 *
 * S3-FIFO (Yang, Zhang, Qiu, Yue, Rashmi: FIFO queues are all you need for cache eviction, SOSP
 * 2023) is changed in four ways. First, there are no linked queues. An object's time says where it
 * is in its queue, and the oldest of a sample counts as the last in the queue. Second, the small
 * queue does not have a fixed tenth of the bytes. Its share grows when a key comes back that was
 * evicted from it, and shrinks when a key comes back that was evicted from the main queue, as in
 * ARC (Megiddo and Modha, FAST 2003). Third, a large key leaves the small queue sooner. Fourth, the
 * main queue moves on even if no key enters it, or keys that nobody reads would stay for ever. A
 * key is *overdue* there after some *turnovers*: the time in which as many keys are evicted as
 * there are.
 *
 * hit-density is hyperbolic caching (Blankstein, Sen, Freedman, USENIX ATC 2017), with the time
 * since a key's last access in place of the time since its creation. A key is worth
 *
 *      (hits + 1) / ((idle ticks + 1) * bytes)
 *
 * Its hits lie where S3-FIFO has the queue and the hits, so each policy can use the other's stamps.
 */
#ifndef TORC_NODE_STORE_KEYS_STAMPS_H
#define TORC_NODE_STORE_KEYS_STAMPS_H

#include "node/store/algorithms/ghosts.h"
#include "node/store/store.h"
#include "node/store/table/object.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define STAMP_MAIN 0x800000u /* the object is in the main queue */
#define STAMP_HITS_SHIFT 21u
#define STAMP_HITS_MAX 3u
#define STAMP_TIME 0x1fffffu /* of the queues' clock; never 0 */
#define HITS_PROMOTING 2u    /* hits that move an object from the small queue to the main queue */
#define TURNOVER_LAPS 8u
#define OVERDUE_LAPS 24u /* with two turnovers, one of our traces has nearly 3 % more misses */
#define DENSITY_HITS_MAX 7u
#define FREQUENCY_NEW 5u /* the count of a new key, as in Redis */
/* So that RESTORE can date an access back to before the machine has started. */
#define STAMP_START_MS UINT64_C(1200000000000)

enum stamp_kind { STAMP_SECONDS, STAMP_FINE, STAMP_QUEUES, STAMP_FREQUENCY, STAMP_DENSITY };

struct eviction {
    _Atomic int kind;             /* enum stamp_kind */
    _Atomic uint32_t clock;       /* of the queues: 1 .. STAMP_TIME, then 1 again */
    _Atomic uint32_t clock_mask;  /* the clock advances when a new key has hash & mask == 0 */
    _Atomic uint32_t share_step;  /* by how much each key that comes back changes the share */
    _Atomic uint32_t small_share; /* largest part of the bytes in the small queue, in 2^-32 */
    _Atomic uint32_t key_count;   /* at the last eviction_resize */
    _Atomic uint64_t now_ms;      /* STAMP_START_MS plus the time of store_set_time */
    struct ghosts ghosts;
    /* The clock counts new keys, and many of those may be deleted or expire before they displace
     * any other. So the ticks of a turnover are measured, in *laps*. */
    _Atomic uint32_t lap_began;     /* the clock */
    _Atomic uint32_t lap_evictions; /* keys, estimated from a sample */
    _Atomic uint32_t lap_count;
    _Atomic uint32_t lap_ticks[OVERDUE_LAPS]; /* of the last laps; a ring */
    _Atomic uint32_t ticks_of_laps;           /* their sum */
};

static inline uint32_t object_stamp(const struct object *object)
{
    return (uint32_t)object->clock[0] | (uint32_t)object->clock[1] << 8 |
           (uint32_t)object->clock[2] << 16;
}

static inline void object_set_stamp(struct object *object, uint32_t stamp)
{
    object->clock[0] = (uint8_t)stamp;
    object->clock[1] = (uint8_t)(stamp >> 8);
    object->clock[2] = (uint8_t)(stamp >> 16);
}

static inline uint32_t stamp_hits(uint32_t stamp)
{
    return stamp >> STAMP_HITS_SHIFT & STAMP_HITS_MAX;
}

static inline uint32_t stamp_density_hits(uint32_t stamp)
{
    return stamp >> STAMP_HITS_SHIFT;
}

static inline uint32_t stamp_of(uint32_t main, uint32_t hits, uint32_t time)
{
    return main | hits << STAMP_HITS_SHIFT | time;
}

static inline enum stamp_kind eviction_kind(const struct eviction *eviction)
{
    return (enum stamp_kind)atomic_load_explicit(&eviction->kind, memory_order_relaxed);
}

static inline uint32_t eviction_clock(const struct eviction *eviction)
{
    return atomic_load_explicit(&eviction->clock, memory_order_relaxed);
}

static inline uint64_t eviction_now_ms(const struct eviction *eviction)
{
    return atomic_load_explicit(&eviction->now_ms, memory_order_relaxed);
}

/* For a stamp of STAMP_QUEUES or STAMP_DENSITY. */
static inline uint32_t stamp_age_ticks(const struct eviction *eviction, uint32_t stamp)
{
    return (eviction_clock(eviction) - stamp) & STAMP_TIME;
}

/* For a stamp of the main queue. */
static inline bool stamp_is_overdue(const struct eviction *eviction, uint32_t stamp)
{
    const uint32_t lap_began = atomic_load_explicit(&eviction->lap_began, memory_order_relaxed);
    return stamp_age_ticks(eviction, stamp) >
           stamp_age_ticks(eviction, lap_began) +
               atomic_load_explicit(&eviction->ticks_of_laps, memory_order_relaxed);
}

/* eviction_touch with STAMP_QUEUES, for a key that is not new. */
static inline uint32_t stamp_after_hit(const struct eviction *eviction, uint32_t stamp)
{
    const uint32_t hit =
        stamp_hits(stamp) == STAMP_HITS_MAX ? stamp : stamp + (1u << STAMP_HITS_SHIFT);
    /* In the small queue it starts anew, in the main one it keeps its place. */
    return (stamp & STAMP_MAIN) != 0 ? hit : (hit & ~STAMP_TIME) | eviction_clock(eviction);
}

void eviction_init(struct eviction *eviction);
void eviction_deinit(struct eviction *eviction);
/* The stamps that a policy needs. */
enum stamp_kind stamp_kind_of(enum eviction_policy policy);
/* Changes what stamps mean. Existing stamps are misread until their objects are accessed. */
void eviction_set_kind(struct eviction *eviction, enum stamp_kind kind);
/* Slows the clock down, so that it ticks some thousand times while so many keys come. */
void eviction_fit_clock(struct eviction *eviction, size_t key_count);
/* Adapts clock, steps and ghosts to the number of keys that may be evicted. */
void eviction_resize(struct eviction *eviction, size_t key_count);
/* Returns the new stamp of an object that is accessed now; `stamp` is its present one. The object
 * is read only if that is 0, and the stamps are STAMP_QUEUES or STAMP_DENSITY. */
uint32_t eviction_touch(struct eviction *eviction, uint32_t stamp, const struct object *object,
                        uint64_t now_ms);
/* The first stamp of a key with that hash, for a caller that has no object. */
uint32_t eviction_admit(struct eviction *eviction, uint64_t hash, uint64_t now_ms);
/* Advances the clock of STAMP_DENSITY for a key that is created, evicted or moved to flash. New
 * keys alone would not do: values also grow, and return from flash. */
void eviction_advance(struct eviction *eviction, uint64_t hash);
/* The ticks for which an access counts as recent: a quarter of the keys come or go meanwhile. */
uint32_t eviction_recent_ticks(const struct eviction *eviction);
/* The stamp of STAMP_DENSITY for a key whose accesses this node has not seen, because the key came
 * from a file or another node. It is that of an average key without hits. */
uint32_t stamp_of_unknown_density(const struct eviction *eviction);
/* The time since the last access, from a stamp of STAMP_SECONDS or STAMP_FINE. */
uint64_t stamp_age_ms(const struct eviction *eviction, uint32_t stamp, uint64_t now_ms);
/* The stamp of an object that was last accessed then. */
uint32_t stamp_of_time(const struct eviction *eviction, uint64_t then_ms);
/* Remembers that a key was evicted, from the queue that its stamp names. */
void eviction_remember(struct eviction *eviction, uint32_t stamp, uint64_t hash);
/* Counts an evicted key towards the turnover. */
void eviction_count_turnover(struct eviction *eviction, uint64_t hash);
/* The logarithmic count of hits, after its decay. */
unsigned stamp_frequency(uint32_t stamp, uint64_t now_ms);
/* The stamp for that count. */
uint32_t stamp_of_frequency(unsigned frequency, uint64_t now_ms);

#endif
