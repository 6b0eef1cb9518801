/* The prediction against the exact hits of real stores with half and twice the room. */
#include "node/usage/hit_curve.h"

#include "tests/unit/store/evict_step.h"

#include <check.h>
#include <math.h>
#include <stdlib.h>

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define KEYS 100000
#define READS 190000 /* so few that none fades */
#define ROOM (3u << 20)
#define START_MS UINT64_C(1700000000000)
#define HALF 1
#define TWICE 5

struct load {
    const char *name;
    enum eviction_policy policy;
    uint64_t life_ms;
    unsigned deletions_percent;
    bool never_refills; /* all keys are written at the start, and never again */
    bool has_replica;   /* which answers half of the reads */
    /* Reads that go round the same keys, and reads of keys that never come again. */
    unsigned loop_percent, loop_keys, scan_percent;
    unsigned rooms; /* today's size, in ROOM; 0 = 1 */
};

static const struct load loads[] = {
    {.name = "s3fifo", .policy = EVICTION_S3FIFO},
    {.name = "hit-density", .policy = EVICTION_HIT_DENSITY},
    {.name = "lru", .policy = EVICTION_LRU},
    {.name = "lfu", .policy = EVICTION_LFU},
    {.name = "none", .policy = EVICTION_NONE},
    {.name = "expiry", .policy = EVICTION_VOLATILE_LRU, .life_ms = 30000},
    {.name = "deletions", .policy = EVICTION_S3FIFO, .deletions_percent = 60},
    {.name = "no refills", .policy = EVICTION_RANDOM, .never_refills = true},
    {.name = "replica", .policy = EVICTION_S3FIFO, .has_replica = true},
    {"loop that fits twice the room", EVICTION_S3FIFO, .loop_percent = 40, .loop_keys = 12000,
     .rooms = 2},
    {"loop that nearly fits", EVICTION_S3FIFO, .loop_percent = 50, .loop_keys = 12000, .rooms = 2},
    {"loop that never fits", EVICTION_S3FIFO, .loop_percent = 30, .loop_keys = 40000},
    {"loop and scan", EVICTION_S3FIFO, .loop_percent = 30, .loop_keys = 9000, .scan_percent = 20,
     .rooms = 2},
    {"scan", EVICTION_S3FIFO, .scan_percent = 30, .rooms = 3},
    {"lru, loop", EVICTION_LRU, .loop_percent = 50, .loop_keys = 9000, .rooms = 2},
    {"lfu, loop", EVICTION_LFU, .loop_percent = 50, .loop_keys = 16000, .rooms = 2},
};

struct cache {
    const struct load *load;
    struct store *store;
    struct evictor evictor;
    uint64_t bytes, room, now_ms;
    struct hit_curve *curve; /* or NULL */
};

static struct bytes key_of(const uint32_t *id)
{
    return (struct bytes){(const char *)id, sizeof(*id)};
}

/* Popular keys are the smaller ones, so a model that ignored sizes would be wrong. */
static uint32_t size_of(uint32_t id)
{
    return id < 2000 ? 100 : 100 + id * 7919 % 600;
}

static struct keyspace *keys_of(const struct cache *cache, uint32_t id)
{
    return store_keyspace(cache->store, id % 64);
}

static void tell(const struct cache *cache, uint32_t id, unsigned flags)
{
    const bool is_refused = flags == USE_WRITE && cache->load->policy == EVICTION_NONE;
    struct sampled_use use = {.hash = key_hash(key_of(&id)),
                              .now_ms = cache->now_ms,
                              .monotonic_ms = cache->now_ms,
                              .flags = (uint16_t)flags};
    if (cache->curve != NULL) {
        const struct object *object =
            keyspace_find_with_expiry(keys_of(cache, id), key_of(&id), use.hash, &use.expire_at_ms);
        use.size = object == NULL && !is_refused ? 0 : size_of(id);
        hit_curve_use(cache->curve, &use);
    }
}

static void delete_object(void *context, struct keyspace *keys, struct object *object)
{
    uint32_t id;
    memcpy(&id, object_key(object).data, sizeof(id));
    ((struct cache *)context)->bytes -= size_of(id);
    (void)keyspace_delete(keys, key_of(&id), key_hash(key_of(&id)));
}

static struct object *find(const struct cache *cache, uint32_t id)
{
    return keyspace_find(keys_of(cache, id), key_of(&id), key_hash(key_of(&id)));
}

static void fill(struct cache *cache, uint32_t id)
{
    while (cache->bytes > cache->room) {
        struct keyspace *keys = NULL;
        if (cache->load->policy == EVICTION_NONE) {
            tell(cache, id, USE_WRITE);
            return;
        }
        evictor_begin(&cache->evictor, cache->load->policy);
        const struct object *victim = NULL;
        while (victim == NULL) {
            victim = evict_step(&cache->evictor, cache->store, &keys);
        }
        delete_object(cache, keys, (struct object *)(uintptr_t)victim);
    }
    static const char value[700];
    struct object *object = NULL;
    const uint64_t expiry_ms = cache->load->life_ms == 0 ? 0 : cache->now_ms + cache->load->life_ms;
    if (keyspace_set_string(keys_of(cache, id), key_of(&id), key_hash(key_of(&id)),
                            (struct bytes){value, size_of(id)}, expiry_ms, &object) != 0) {
        abort();
    }
    keyspace_touch(keys_of(cache, id), object);
    cache->bytes += size_of(id);
    tell(cache, id, USE_WRITE);
}

static bool read_key(struct cache *cache, uint32_t id, bool at_replica)
{
    struct object *object = find(cache, id);
    if (object != NULL) {
        keyspace_touch(keys_of(cache, id), object);
        tell(cache, id, USE_HIT);
        return true;
    }
    if (cache->curve != NULL) {
        hit_curve_note_miss(cache->curve, at_replica);
    }
    if (!at_replica) {
        tell(cache, id, USE_MISS);
    }
    if (!cache->load->never_refills) {
        fill(cache, id);
    }
    return false;
}

static uint32_t draw_id(struct prng *prng)
{
    return (uint32_t)(KEYS * pow(prng_unit(prng), 3));
}

static uint32_t next_id(const struct load *load, struct prng *prng, uint32_t *looped, size_t read)
{
    const unsigned others = load->loop_percent + load->scan_percent;
    const uint64_t draw = others == 0 ? 0 : prng_below(prng, 100);
    if (draw < others) {
        return draw < load->loop_percent ? KEYS + (*looped)++ % load->loop_keys
                                         : 2 * KEYS + (uint32_t)read;
    }
    return load->never_refills ? (uint32_t)prng_below(prng, KEYS / 5) : draw_id(prng);
}

static void tick(struct cache *cache, struct curve_counts *counts)
{
    for (uint32_t slot = 0; cache->load->life_ms != 0 && slot < 64; slot++) {
        (void)keyspace_expired(keys_of(cache, slot), cache->now_ms, SIZE_MAX, delete_object, cache);
    }
    counts->now_ms = cache->now_ms;
    if (cache->curve != NULL) {
        hit_curve_count(cache->curve, *counts);
    }
    *counts = (struct curve_counts){0};
}

/* One read in each millisecond. Returns the hit ratio. */
static double replay(const struct load *load, uint64_t room, struct hit_curve *curve)
{
    struct cache cache = {load, store_create(), .room = room, .now_ms = START_MS, .curve = curve};
    struct curve_counts counts = {0};
    struct prng prng;
    size_t hits = 0;
    uint32_t looped = 0;
    prng_init(&prng, 1);
    evictor_init(&cache.evictor, 1);
    store_set_eviction(cache.store, load->policy, true);
    for (uint32_t id = 0; load->never_refills && id < KEYS / 5; id++) {
        fill(&cache, id * 7919 % (KEYS / 5));
    }
    for (size_t i = 1; i <= READS; i++, cache.now_ms++) {
        store_set_time(cache.store, cache.now_ms);
        const uint32_t id = next_id(load, &prng, &looped, i);
        const bool is_hit = read_key(&cache, id, load->has_replica && i % 2 == 0);
        hits += is_hit;
        counts.reads++;
        counts.misses += !is_hit;
        const uint32_t other = draw_id(&prng);
        if (prng_below(&prng, 100) < load->deletions_percent) {
            if (find(&cache, other) != NULL) {
                delete_object(&cache, keys_of(&cache, other), find(&cache, other));
            }
            tell(&cache, other, USE_WRITE);
        }
        if (i % 100 == 0) {
            tick(&cache, &counts);
        }
    }
    store_destroy(cache.store);
    return (double)hits / READS;
}

static struct hit_curve *curve_for(enum eviction_policy policy, uint64_t room)
{
    struct hit_curve *curve = hit_curve_create();
    struct curve_setting setting = {.policy = policy, .memory = room, .filled = room};
    for (size_t i = 0; i < CURVE_POINTS; i++) {
        setting.rooms[i] = (uint64_t)((double)room * curve_factors[i]);
    }
    hit_curve_set(curve, &setting);
    return curve;
}

static double predicted(const struct hit_curve *curve, size_t point)
{
    struct curve_estimate estimate;
    hit_curve_estimate(curve, &estimate);
    return 1 - (estimate.misses + estimate.extra_misses[point]) / estimate.reads;
}

START_TEST(half_and_twice_the_room_are_predicted)
{
    const struct load *load = &loads[_i];
    /* If no key ever makes way for another, it is luck which ones a model has. A loop magnifies the
     * error of the model of half the size, which has only some 100 keys here. */
    const bool is_luck = load->never_refills || load->policy == EVICTION_NONE;
    const double tolerance = is_luck ? 0.06 : load->loop_percent > 0 ? 0.04 : 0.02;
    const uint64_t room = (uint64_t)ROOM * (load->rooms == 0 ? 1 : load->rooms);
    struct hit_curve *curve = curve_for(load->policy, room);
    const double today = replay(load, room, curve);
    const double half = replay(load, room / 2, NULL);
    const double twice = replay(load, 2 * room, NULL);
    ck_assert_double_eq_tol(predicted(curve, CURVE_TODAY), today, 1e-9);
    ck_assert_double_gt(twice - half, 2 * tolerance);
    ck_assert_msg(fabs(predicted(curve, HALF) - half) < tolerance &&
                      fabs(predicted(curve, TWICE) - twice) < tolerance,
                  "%s: %.3f for %.3f, %.3f for %.3f", load->name, predicted(curve, HALF), half,
                  predicted(curve, TWICE), twice);
    hit_curve_destroy(curve);
}
END_TEST

/* Uses of keys of 100 bytes at a node that holds them all. */
static void use_keys(struct hit_curve *curve, uint32_t key_count, size_t count, unsigned flags)
{
    struct prng prng;
    prng_init(&prng, count);
    for (size_t i = 1; i <= count; i++) {
        const uint32_t id = (uint32_t)(flags == USE_WRITE ? i - 1 : prng_below(&prng, key_count));
        hit_curve_use(curve, &(struct sampled_use){.hash = key_hash(key_of(&id)),
                                                   .now_ms = START_MS,
                                                   .size = flags == USE_MISS ? 0 : 100,
                                                   .flags = (uint16_t)flags});
        if (i % 10000 == 0 && flags != USE_WRITE) {
            hit_curve_count(curve,
                            (struct curve_counts){10000, flags == USE_MISS ? 10000 : 0, START_MS});
        }
    }
}

/* Random reads of keys that just fit hit as often as the memory has room. */
START_TEST(a_million_keys_thin_the_sample)
{
    struct hit_curve *curve = curve_for(EVICTION_RANDOM, 110000000);
    use_keys(curve, 1000000, 1000000, USE_WRITE);
    use_keys(curve, 1000000, 2000000, USE_HIT);
    ck_assert_uint_lt(hit_curve_threshold(curve), CURVE_THRESHOLD_MAX / 2);
    ck_assert_double_eq_tol(predicted(curve, HALF), 0.55, 0.03);
    ck_assert_double_eq(predicted(curve, TWICE), 1);
    hit_curve_destroy(curve);
}
END_TEST

START_TEST(the_curve_follows_the_load)
{
    struct hit_curve *curve = curve_for(EVICTION_S3FIFO, 11000000);
    use_keys(curve, 100000, 100000, USE_WRITE);
    use_keys(curve, 100000, 2000000, USE_HIT);
    ck_assert_double_lt(predicted(curve, HALF), 0.65);
    use_keys(curve, 20000, 8000000, USE_HIT);
    ck_assert_double_gt(predicted(curve, HALF), 0.97);
    struct curve_estimate estimate;
    hit_curve_count(curve, (struct curve_counts){.now_ms = START_MS + 3600000});
    hit_curve_estimate(curve, &estimate);
    ck_assert_double_eq_tol(estimate.reads, 200000, 1);
    hit_curve_destroy(curve);
}
END_TEST

START_TEST(no_model_keeps_flushed_keys)
{
    uint64_t databases[DATABASES_MAX / 64] = {_i == 0 ? 1 : 2};
    struct hit_curve *curve = curve_for(EVICTION_S3FIFO, 5000000);
    use_keys(curve, 100000, 100000, USE_WRITE);
    hit_curve_forget(curve, databases);
    use_keys(curve, 100000, 100000, USE_MISS);
    ck_assert((predicted(curve, TWICE) == 0) == (_i == 0));
    hit_curve_destroy(curve);
}
END_TEST

/* Their bytes are not part of the room. In a model, one large key would stand for 64. */
START_TEST(kept_keys_take_no_room_in_a_model_and_are_never_missed)
{
    struct hit_curve *curve = curve_for(EVICTION_S3FIFO, 5000000);
    use_keys(curve, 100000, 100000, USE_WRITE);
    use_keys(curve, 100000, 150000, USE_HIT | USE_PROTECTED);
    ck_assert_double_eq(predicted(curve, 0), 1);
    hit_curve_destroy(curve);
}
END_TEST

START_TEST(a_few_large_keys_are_not_enough)
{
    struct hit_curve *curve = curve_for(EVICTION_S3FIFO, 20000);
    struct curve_estimate estimate;
    use_keys(curve, 200, 200, USE_WRITE);
    use_keys(curve, 200, 100000, USE_HIT);
    hit_curve_estimate(curve, &estimate);
    ck_assert(!estimate.has_enough_keys);
    hit_curve_destroy(curve);
}
END_TEST

/* The overhead takes all of a quarter of the memory. */
START_TEST(a_few_keys_are_enough_if_they_fit_wherever_there_is_room)
{
    struct hit_curve *curve = hit_curve_create();
    struct curve_estimate estimate;
    hit_curve_set(curve, &(struct curve_setting){.policy = EVICTION_S3FIFO,
                                                 .memory = 1,
                                                 .rooms = {0, 500, 600, 700, 800, 900, 950, 990},
                                                 .filled = 300});
    use_keys(curve, 3, 100000, USE_HIT);
    hit_curve_estimate(curve, &estimate);
    ck_assert(estimate.has_enough_keys);
    ck_assert_double_eq(predicted(curve, 0), 0);
    ck_assert_double_eq(predicted(curve, HALF), 1);
    hit_curve_destroy(curve);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("hit_curve");
    TCase *tests = tcase_create("all");
    tcase_set_timeout(tests, 300);
    tcase_add_loop_test(tests, half_and_twice_the_room_are_predicted, 0, COUNT(loads));
    tcase_add_test(tests, a_million_keys_thin_the_sample);
    tcase_add_test(tests, the_curve_follows_the_load);
    tcase_add_loop_test(tests, no_model_keeps_flushed_keys, 0, 2);
    tcase_add_test(tests, kept_keys_take_no_room_in_a_model_and_are_never_missed);
    tcase_add_test(tests, a_few_large_keys_are_not_enough);
    tcase_add_test(tests, a_few_keys_are_enough_if_they_fit_wherever_there_is_room);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
