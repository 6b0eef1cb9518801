#include "node/store/eviction/evictor.h"

#include "base/min_max.h"
#include "node/store/keys/databases.h"
#include "node/store/keys/keyspace.h"
#include "node/store/keys/on_flash.h"
#include "node/store/keys/stamps.h"

#include <string.h>

/* Of S3-FIFO: how many keys of the queue that gives way are compared at least, and how many are
 * looked at most to find them. More of either changes no miss ratio of our traces by 1 %. */
#define SEEN_MIN 2u
#define LOOKED_MAX 32u
/* Of hit-density: the best victims are large and so few, and a small sample seldom has one. The
 * sample grows with the last victim's size, so that it costs little beside writing those bytes. */
#define DENSITY_SAMPLE_MIN 16u
#define DENSITY_SAMPLE_MAX 256u
#define DENSITY_BYTES_PER_KEY 512u
/* Visits for one choice. Where few of them may go, what was found is good enough. */
#define PASSED_MAX 256u
/* A list with fewer candidates takes any key. If it were always filled up, most keys that enter it
 * would only make way for the next. */
#define BEST_MIN (EVICTOR_BEST * 3 / 4)
/* So many spared keys count as one that was looked at. If nine keys in ten are spared, a choice
 * then compares four new candidates. If nearly all are, it still ends after 64 keys. */
#define SPARED_PER_LOOK 8u
#define SMALL_WINDOW_MAX 1024      /* keys over which the small queue's share is counted */
#define KEY_WEIGHT_MAX (1.0F / 16) /* of that window: the most that one key counts for */
#define TABLE_BYTES 16             /* about what a key takes beside its object */
#define SIZE_FACTOR_MAX (1u << 22) /* its product with the square of an age fits into 64 bits */

void evictor_init(struct evictor *evictor, uint64_t seed)
{
    *evictor = (struct evictor){.policy = EVICTION_NONE, .small_seen = 1};
    victim_walk_init(&evictor->walk, seed);
}

static bool is_random(enum eviction_policy policy)
{
    return policy == EVICTION_RANDOM || policy == EVICTION_VOLATILE_RANDOM;
}

void evictor_begin(struct evictor *evictor, enum eviction_policy policy)
{
    if (policy != evictor->policy) {
        evictor->policy = policy;
        evictor->best_count[0] = 0;
        evictor->best_count[1] = 0;
        victim_walk_forget_failures(&evictor->walk);
    }
}

void evictor_begin_search(struct evictor *evictor)
{
    victim_walk_forget_failures(&evictor->walk);
    evictor->lacks_victims = false;
    evictor->has_seen_victim = false;
    evictor->doubtful_rounds = 0;
    evictor->last_resorts = LAST_RESORTS_UNSEEN;
}

/* Many overdue keys may still be in use. Only one of those is taken for each eviction, so that no
 * write has to wait for them all. */
static bool takes_overdue(const struct evictor *evictor, const struct eviction *eviction)
{
    const unsigned count = evictor->best_count[1];
    return count > 0 && !evictor->has_renewed && !evictor->ignores_turnover &&
           stamp_is_overdue(eviction, evictor->best[1][count - 1].stamp);
}

/* Which queue has to give way: 0 the small one, 1 the main one. */
static unsigned wanted_queue(const struct evictor *evictor, const struct eviction *eviction)
{
    const float share =
        (float)atomic_load_explicit(&eviction->small_share, memory_order_relaxed) * 0x1p-32F;
    return evictor->policy == EVICTION_S3FIFO &&
           (evictor->small_seen <= share || takes_overdue(evictor, eviction));
}

bool evictor_has_candidates(const struct evictor *evictor)
{
    return evictor->best_count[0] + evictor->best_count[1] > 0;
}

/* How many keys to look at before the next choice. */
static unsigned sample_size(const struct evictor *evictor)
{
    if (evictor->policy == EVICTION_HIT_DENSITY) {
        const unsigned size = DENSITY_SAMPLE_MIN + evictor->chosen.size / DENSITY_BYTES_PER_KEY;
        return size < DENSITY_SAMPLE_MAX ? size : DENSITY_SAMPLE_MAX;
    }
    return evictor->policy == EVICTION_S3FIFO && evictor->seen < SEEN_MIN ? LOOKED_MAX
                                                                          : EVICTOR_LOOK;
}

bool evictor_must_look(const struct evictor *evictor)
{
    if (!evictor_has_candidates(evictor)) {
        return true;
    }
    if (evictor->passed >= PASSED_MAX) {
        return false;
    }
    const unsigned looked = evictor->looked + evictor->passed_over / SPARED_PER_LOOK;
    return looked < sample_size(evictor);
}

void evictor_skip(struct evictor *evictor)
{
    victim_walk_leave_slot(&evictor->walk);
    evictor->passed++;
}

/* A key that is four times as large passes through the small queue in half the time. That gains
 * hits and loses no bytes. In the main queue it would lose bytes. */
static uint64_t place_in_queue(const struct evictor_candidate *candidate,
                               const struct eviction *eviction)
{
    const uint64_t age = stamp_age_ticks(eviction, candidate->stamp);
    if ((candidate->stamp & STAMP_MAIN) != 0) {
        return age;
    }
    return age * age * (candidate->size < SIZE_FACTOR_MAX ? candidate->size : SIZE_FACTOR_MAX);
}

/* The inverse of the hit density: the bytes and the time that one hit of this key costs. */
static uint64_t cost_of_hit(const struct evictor_candidate *candidate,
                            const struct eviction *eviction)
{
    const uint64_t bytes = (uint64_t)candidate->size + TABLE_BYTES;
    return bytes * (stamp_age_ticks(eviction, candidate->stamp) + 1) /
           (stamp_density_hits(candidate->stamp) + 1);
}

/* Larger is to be evicted sooner. An object that was never accessed (it came with a refill) is
 * looked at closer first. */
static inline uint64_t urgency(enum eviction_policy policy,
                               const struct evictor_candidate *candidate,
                               const struct eviction *eviction, uint64_t now_ms)
{
    if (policy == EVICTION_TTL) {
        return candidate->expire_at_ms == 0 ? 0 : UINT64_MAX - candidate->expire_at_ms;
    }
    if (is_random(policy)) {
        return candidate->lot;
    }
    if (candidate->stamp == 0) {
        return UINT64_MAX;
    }
    switch (eviction_kind(eviction)) {
    case STAMP_SECONDS:
    case STAMP_FINE: return stamp_age_ms(eviction, candidate->stamp, now_ms);
    case STAMP_QUEUES: return place_in_queue(candidate, eviction);
    case STAMP_DENSITY: return cost_of_hit(candidate, eviction);
    case STAMP_FREQUENCY: return UINT8_MAX - stamp_frequency(candidate->stamp, now_ms);
    }
    return 0;
}

struct look {
    struct evictor *evictor;
    struct keyspace *keys;
    unsigned database; /* of `keys` */
    const struct eviction *eviction;
    uint64_t now_ms;
    float fading; /* of the keys seen so far, with each further one */
    unsigned wanted;
    /* Of each queue: a key that is no more urgent is no candidate. Known from BEST_MIN on. */
    uint64_t floor[2];
    struct walk_findings findings;
};

static inline uint64_t urgency_of(const struct look *look,
                                  const struct evictor_candidate *candidate)
{
    return urgency(look->evictor->policy, candidate, look->eviction, look->now_ms);
}

static unsigned queue_of(const struct evictor *evictor, const struct evictor_candidate *candidate)
{
    return evictor->policy == EVICTION_S3FIFO && (candidate->stamp & STAMP_MAIN) != 0;
}

static void note_floor(struct look *look, unsigned queue)
{
    if (look->evictor->best_count[queue] >= BEST_MIN) {
        look->floor[queue] = urgency_of(look, &look->evictor->best[queue][0]);
    }
}

/* How many of the candidates are less urgent. All keys age alike, so the candidates stay in order.
 * Where sizes count they only nearly do, but sorting them again gains no hits. */
static unsigned count_less_urgent(const struct look *look, const struct evictor_candidate *best,
                                  unsigned count, uint64_t its)
{
    unsigned less = 0;
    while (count > 0) {
        const unsigned half = (count + 1) / 2;
        less += urgency_of(look, &best[less + half - 1]) < its ? half : 0;
        count -= half;
    }
    return less;
}

static void keep(struct look *look, const struct evictor_candidate *candidate)
{
    const unsigned queue = queue_of(look->evictor, candidate);
    struct evictor_candidate *best = look->evictor->best[queue];
    const unsigned count = look->evictor->best_count[queue];
    /* It replaces the same key, seen a round ago, or else the least urgent key of a full list. */
    unsigned replaced = count == EVICTOR_BEST ? 0 : count;
    for (unsigned i = 0; i < count; i++) {
        if (best[i].hash == candidate->hash && best[i].database == candidate->database) {
            replaced = i;
        }
    }
    unsigned at = count_less_urgent(look, best, count, urgency_of(look, candidate));
    if (at > replaced) {
        at--;
        memmove(&best[replaced], &best[replaced + 1], (at - replaced) * sizeof(best[0]));
    } else {
        memmove(&best[at + 1], &best[at], (replaced - at) * sizeof(best[0]));
    }
    best[at] = *candidate;
    look->evictor->best_count[queue] = count + (replaced == count);
    note_floor(look, queue);
}

static struct look begin_look(struct evictor *evictor, const struct eviction *eviction,
                              uint64_t now_ms)
{
    const uint32_t key_count = atomic_load_explicit(&eviction->key_count, memory_order_relaxed);
    struct look look = {
        .evictor = evictor,
        .eviction = eviction,
        .now_ms = now_ms,
        .fading = key_count == 0
                      ? 1
                      : 1 / (float)(key_count < SMALL_WINDOW_MAX ? key_count : SMALL_WINDOW_MAX),
        .wanted = wanted_queue(evictor, eviction),
    };
    note_floor(&look, 0);
    note_floor(&look, 1);
    return look;
}

/* The small queue's share is a moving average in which each key counts by its size. By numbers,
 * a few large values in the main queue would leave room for even fewer new keys. */
static inline void weigh(const struct look *look, unsigned queue, int64_t size)
{
    struct evictor *evictor = look->evictor;
    evictor->window_bytes += (float)size - evictor->window_bytes * look->fading;
    const float weight = (float)size / evictor->window_bytes;
    evictor->small_seen += ((queue == 0 ? 1.0F : 0.0F) - evictor->small_seen) *
                           (weight < KEY_WEIGHT_MAX ? weight : KEY_WEIGHT_MAX);
}

/* Counts the key. True if it is among the best candidates, which few are. It needs no hash yet. */
static inline bool consider(const struct look *look, struct evictor_candidate *candidate)
{
    struct evictor *evictor = look->evictor;
    const unsigned queue = queue_of(evictor, candidate);
    if (evictor->policy == EVICTION_S3FIFO) {
        weigh(look, queue, (int64_t)candidate->size + TABLE_BYTES);
    } else if (is_random(evictor->policy)) {
        candidate->lot = (uint16_t)prng_next(&evictor->walk.prng);
    }
    evictor->seen += queue == look->wanted;
    return evictor->best_count[queue] < BEST_MIN ||
           urgency_of(look, candidate) > look->floor[queue];
}

void evictor_offer(struct evictor *evictor, const struct eviction *eviction,
                   const struct evictor_candidate *candidates, size_t count, uint64_t now_ms)
{
    struct look look = begin_look(evictor, eviction, now_ms);
    evictor->looked += EVICTOR_LOOK;
    for (size_t i = 0; i < count; i++) {
        struct evictor_candidate candidate = candidates[i];
        if (consider(&look, &candidate)) {
            keep(&look, &candidate);
        }
    }
}

static uint32_t size_of(const struct object *object)
{
    const size_t size = object_rough_memory(object);
    return size < UINT32_MAX ? (uint32_t)size : UINT32_MAX;
}

/* Completes a candidate for hit-density. */
static void prepare_density(const struct look *look, const struct object *object,
                            struct evictor_candidate *candidate)
{
    /* A value on flash takes room in the file, and counts for its tenant's limit. */
    candidate->size += (uint32_t)object_absent_size(object);
    /* After a restart or a failover most keys have no stamp. If evictor_claim had to give them one,
     * each of them would cost a whole sample before the first key could go. */
    if (candidate->stamp == 0 && !look->evictor->keeps_keys) {
        candidate->stamp = stamp_of_unknown_density(look->eviction);
        object_set_stamp((struct object *)(uintptr_t)object, candidate->stamp);
    }
}

static void look_at_object(void *context, const struct object *object)
{
    struct look *look = context;
    struct evictor *evictor = look->evictor;
    const struct evictor_filter *filter = evictor->filter;
    if (filter != NULL && filter->spares(filter, look->keys, object)) {
        look->findings.others++;
        evictor->passed_over++;
        return;
    }
    evictor->looked++;
    if (filter == NULL && eviction_only_volatile(evictor->policy) && !object_expires(object)) {
        look->findings.others++;
        return;
    }
    look->findings.victims++;
    struct evictor_candidate candidate = {
        .stamp = object_stamp(object),
        .size = size_of(object),
        .slot = look->keys->slot,
        .database = (uint16_t)look->database,
        .expires = object_expires(object),
    };
    if (evictor->policy == EVICTION_HIT_DENSITY) {
        prepare_density(look, object, &candidate);
    }
    /* To find the expiry costs a hash and a cache miss. */
    if (evictor->policy == EVICTION_TTL) {
        candidate.expire_at_ms = keyspace_expire_at_ms(look->keys, object);
    }
    if (consider(look, &candidate)) {
        candidate.hash = key_hash(object_key(object));
        keep(look, &candidate);
    }
}

static bool has_no_candidate(const struct evictor *evictor, const struct keyspace *keys)
{
    return keyspace_count(keys) == 0 ||
           (evictor->filter != NULL
                ? evictor->filter->spares_all(evictor->filter, keys)
                : eviction_only_volatile(evictor->policy) && keyspace_expiry_count(keys) == 0);
}

/* Returns how many keys it has seen. */
static unsigned look_in_keyspace(struct evictor *evictor, struct keyspace *keys)
{
    const struct eviction *eviction = keyspace_store(keys)->eviction;
    struct look look = begin_look(evictor, eviction, eviction_now_ms(eviction));
    look.keys = keys;
    look.database = keyspace_number(keys);
    const struct walk_visitor visitor = {
        .visit = look_at_object,
        .context = &look,
        .findings = &look.findings,
        .is_thorough = evictor->filter == NULL || evictor->filter->is_thorough,
        .is_alone = evictor->passed >= PASSED_MAX && !evictor_has_candidates(evictor),
    };
    victim_walk_scan(&evictor->walk, keys, &visitor);
    if (look.findings.victims > 0) {
        evictor->lacks_victims = false;
        evictor->has_seen_victim = true;
    }
    return look.findings.victims + look.findings.others;
}

unsigned evictor_look(struct evictor *evictor, struct keyspace *all)
{
    struct keyspace *keys = victim_walk_keyspace(&evictor->walk, all);
    while (keys != NULL && has_no_candidate(evictor, keys)) {
        keys = victim_walk_leave_keyspace(&evictor->walk, keys);
    }
    const unsigned key_count = keys == NULL ? 0 : look_in_keyspace(evictor, keys);
    evictor->passed += evictor->walk.visit == VISIT_NONE;
    return key_count <= EVICTOR_LOOK ? 1 : (key_count + EVICTOR_LOOK - 1) / EVICTOR_LOOK;
}

/* What a choice leaves of the keys that were looked at. A search that has long found no candidate
 * must not pay for many choices, so at most the rest of one visit is left. */
static unsigned left_after_choice(unsigned looked, unsigned used)
{
    return (unsigned)min_u64(beyond(looked, used), VISIT_KEYS - 1);
}

bool evictor_pick(struct evictor *evictor, const struct eviction *eviction)
{
    unsigned queue = wanted_queue(evictor, eviction);
    queue = evictor->best_count[queue] == 0 ? 1 - queue : queue;
    if (evictor->best_count[queue] == 0) {
        return false;
    }
    evictor->looked = left_after_choice(evictor->looked, sample_size(evictor));
    evictor->seen = (unsigned)min_u64(left_after_choice(evictor->seen, SEEN_MIN), evictor->looked);
    evictor->passed = 0;
    evictor->passed_over = 0;
    const unsigned left = --evictor->best_count[queue];
    evictor->chosen = evictor->best[queue][left];
    if (left > 0) {
        __builtin_prefetch(ghosts_address(&eviction->ghosts, evictor->best[queue][left - 1].hash));
    }
    return true;
}

unsigned evictor_choose(struct evictor *evictor, const struct store *store)
{
    const bool has_candidate = evictor_pick(evictor, store->eviction);
    assert(has_candidate);
    return evictor->chosen.slot;
}

/* The chosen object, if it is unchanged; NULL if there is none any more. */
static struct object *find_candidate(const struct evictor *evictor, struct keyspace *keys)
{
    const struct evictor_candidate *chosen = &evictor->chosen;
    struct object *object = keyspace_find_by_hash(keys, chosen->hash);
    if (object == NULL || object_stamp(object) != chosen->stamp) {
        return NULL;
    }
    const bool has_same_expiry = evictor->policy == EVICTION_TTL
                                     ? keyspace_expire_at_ms(keys, object) == chosen->expire_at_ms
                                     : object_expires(object) == chosen->expires;
    return has_same_expiry ? object : NULL;
}

uint32_t evictor_judge(struct evictor *evictor, struct eviction *eviction)
{
    const uint32_t stamp = evictor->chosen.stamp;
    if (evictor->policy == EVICTION_S3FIFO) {
        /* With another chance it goes to the main queue, or once more through it. */
        const uint32_t hits = stamp_hits(stamp);
        const bool is_main = (stamp & STAMP_MAIN) != 0;
        if (is_main ? hits > 0 : hits >= HITS_PROMOTING) {
            evictor->has_renewed = evictor->has_renewed || is_main;
            return stamp_of(STAMP_MAIN, is_main ? hits - 1 : 0, eviction_clock(eviction));
        }
        evictor->has_renewed = false;
        if (!evictor->keeps_keys) {
            eviction_remember(eviction, stamp, evictor->chosen.hash);
        }
        if (!evictor->keeps_keys && !evictor->ignores_turnover) {
            eviction_count_turnover(eviction, evictor->chosen.hash);
        }
    } else if (evictor->policy == EVICTION_HIT_DENSITY) {
        eviction_advance(eviction, evictor->chosen.hash);
    }
    evictor->evicted++;
    return 0;
}

struct object *evictor_claim(struct evictor *evictor, struct keyspace **keys)
{
    const struct evictor_candidate *chosen = &evictor->chosen;
    struct eviction *eviction = keyspace_store(*keys)->eviction;
    struct keyspace *there = keyspace_in(*keys, chosen->database);
    struct object *object = there == NULL ? NULL : find_candidate(evictor, there);
    if (object == NULL) {
        return NULL;
    }
    *keys = there;
    if (chosen->stamp == 0 && !evictor->keeps_keys) {
        object_set_stamp(object, eviction_touch(eviction, 0, object, eviction_now_ms(eviction)));
        if (evictor->policy != EVICTION_TTL && !is_random(evictor->policy)) {
            return NULL;
        }
    }
    const uint32_t next_stamp = evictor_judge(evictor, eviction);
    if (next_stamp != 0) {
        object_set_stamp(object, next_stamp);
        return NULL;
    }
    return object;
}

bool evictor_fit_is_due(struct evictor *evictor, const struct eviction *eviction)
{
    uint32_t keys = atomic_load_explicit(&eviction->key_count, memory_order_relaxed);
    if (keys != 0 && evictor->evicted < 32 + keys / 8) {
        return false;
    }
    evictor->evicted = 0;
    return true;
}

bool evictor_due(struct evictor *evictor, const struct store *store)
{
    return evictor_fit_is_due(evictor, store->eviction);
}
