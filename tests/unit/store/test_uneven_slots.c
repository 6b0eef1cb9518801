/* A key's slot does not decide whether it is evicted. */
#include "node/store/keys/databases.h"
#include "node/store/table/object.h"
#include "tests/unit/store/evict_step.h"
#include "tests/unit/store/support.h"

#define CACHE_KEYS 10000u
#define UNUSED_FROM 1000000u /* the numbers of the keys that nobody reads */
#define TURNOVER_MS 5000u
#define STEPS_MAX 1000000u
#define COUNT_OF(array) ((int)(sizeof(array) / sizeof((array)[0])))

/* Among how many slots the keys are dealt; 0 = among all. */
static const struct layout {
    unsigned used_slots, unused_slots;
    unsigned used_keys;
    bool shares_slots; /* the keys in use lie in the same slots, but in another database */
} layouts[] = {
    {1, 0, CACHE_KEYS / 10, false},  {0, 1, CACHE_KEYS / 10, false},
    {20, 0, CACHE_KEYS / 3, false},  {0, 20, CACHE_KEYS / 10, false},
    {10, 10, CACHE_KEYS / 3, false}, {1, 1, CACHE_KEYS / 10, true},
    {100, 0, CACHE_KEYS / 3, false}, {1, 0, CACHE_KEYS / 2, false},
};

static const enum eviction_policy policies[] = {
    EVICTION_S3FIFO, EVICTION_HIT_DENSITY,  EVICTION_LRU,          EVICTION_LFU,
    EVICTION_TTL,    EVICTION_VOLATILE_LRU, EVICTION_VOLATILE_LFU,
};

static struct store *store;
static struct evictor evictor;
static const struct layout *layout;

static void setup(void)
{
    store = store_create();
    ck_assert_ptr_nonnull(store);
    evictor_init(&evictor, 3);
}

static void teardown(void)
{
    store_destroy(store);
}

static struct keyspace *keys_of(uint64_t number)
{
    const bool is_used = number < UNUSED_FROM;
    const unsigned slots = is_used ? layout->used_slots : layout->unused_slots;
    const uint64_t tag =
        slots == 0 ? number : 2 * (number % slots) + (is_used && !layout->shares_slots);
    struct keyspace *all =
        store_keyspace(store, (uint16_t)(tag * UINT64_C(0x9e3779b97f4a7c15) >> 50));
    return keyspace_in(all, is_used && layout->shares_slots ? 3 : 0);
}

/* False if the key is gone. */
static bool use(uint64_t number)
{
    struct object *object = find_number(keys_of(number), number);
    if (object != NULL) {
        keyspace_touch(keys_of(number), object);
    }
    return object != NULL;
}

/* The keys in use expire last. */
static void add(uint64_t number)
{
    set_number(keys_of(number), number, "x", number < UNUSED_FROM ? 2 * UNUSED_FROM : number);
    require(use(number));
}

static uint64_t evict(enum eviction_policy policy)
{
    evictor_begin(&evictor, policy);
    struct keyspace *keys = NULL;
    const struct object *victim = NULL;
    for (unsigned steps = 0; victim == NULL; steps++) {
        require(steps < STEPS_MAX);
        victim = evict_step(&evictor, store, &keys);
    }
    const uint64_t number = key_number(victim);
    require(delete_number(keys, number));
    return number;
}

/* Each is read four times in a turnover. Under s3fifo, once in two turnovers is enough. */
START_TEST(keys_in_use_stay)
{
    const enum eviction_policy policy = policies[_i % COUNT_OF(policies)];
    layout = &layouts[_i / COUNT_OF(policies)];
    const unsigned used = layout->used_keys;
    const unsigned reads = policy == EVICTION_S3FIFO ? used / 2 : 4 * used;
    store_set_eviction(store, policy, true);
    for (unsigned i = 0; i < used; i++) {
        add(i);
        require(use(i) && use(i));
    }
    for (uint64_t i = 0, read = 0; i < 5 * CACHE_KEYS; i++) {
        store_set_time(store, i * TURNOVER_MS / CACHE_KEYS);
        if (used + i >= CACHE_KEYS) {
            (void)evict(policy);
        }
        add(UNUSED_FROM + i);
        for (; read < i * reads / CACHE_KEYS; read++) {
            (void)use(read % used);
        }
    }
    unsigned left = 0;
    for (unsigned i = 0; i < used; i++) {
        left += use(i);
    }
    ck_assert_uint_ge(left, used * 95 / 100);
}
END_TEST

START_TEST(each_key_has_the_same_chance_at_random)
{
    const enum eviction_policy policy = _i % 2 == 0 ? EVICTION_RANDOM : EVICTION_VOLATILE_RANDOM;
    layout = &layouts[_i / 2];
    const unsigned used = layout->used_keys;
    for (unsigned i = 0; i < CACHE_KEYS; i++) {
        add(i < used ? i : UNUSED_FROM + i);
    }
    unsigned evicted = 0;
    for (unsigned i = 0; i < CACHE_KEYS / 2; i++) {
        evicted += evict(policy) < UNUSED_FROM;
    }
    ck_assert_uint_gt(evicted, used * 42 / 100);
    ck_assert_uint_lt(evicted, used * 58 / 100);
}
END_TEST

/* Until then, the caller must not conclude that no key may be evicted. */
START_TEST(two_rounds_find_the_only_victim_in_a_large_slot)
{
    layout = &layouts[1];
    for (unsigned i = 0; i < 5 * CACHE_KEYS; i++) {
        set_number(keys_of(UNUSED_FROM), UNUSED_FROM + i, "x", 0);
    }
    evictor_begin(&evictor, EVICTION_TTL);
    for (unsigned i = 0; i < 10; i++) {
        add(2 * UNUSED_FROM + i);
        struct keyspace *keys = NULL;
        while (evict_step(&evictor, store, &keys) == NULL) {
            require(evictor.walk.fruitless < 2 * SLOT_COUNT || evictor_has_candidates(&evictor));
        }
        require(delete_number(keys, 2 * UNUSED_FROM + i));
    }
}
END_TEST

/* Without the pauses of the draws, the large slot would take nine steps in ten. */
START_TEST(a_large_slot_without_victims_costs_few_steps)
{
    const unsigned victims = 1000;
    layout = &layouts[1];
    for (unsigned i = 0; i < 15 * CACHE_KEYS; i++) {
        set_number(keys_of(UNUSED_FROM), UNUSED_FROM + i, "x", 0);
    }
    for (unsigned i = 1; i <= victims; i++) {
        add(i);
    }
    evictor_begin(&evictor, EVICTION_TTL);
    unsigned steps = 0;
    for (unsigned evicted = 0; evicted < victims / 2; steps++) {
        struct keyspace *keys = NULL;
        const struct object *victim = evict_step(&evictor, store, &keys);
        evicted += victim != NULL && delete_number(keys, key_number(victim));
    }
    ck_assert_uint_lt(steps, victims / 2 * 2 * (EVICTOR_LOOK + 1));
}
END_TEST

static bool spares_lasting(const struct evictor_filter *filter, struct keyspace *keys,
                           const struct object *object)
{
    (void)filter;
    (void)keys;
    return !object_expires(object);
}

static bool must_see_each_key(const struct evictor_filter *filter, const struct keyspace *keys)
{
    (void)filter;
    (void)keys;
    return false;
}

/* So it is for a small tenant in a key group, whose slot hardly any draw meets. A round takes ten
 * steps in each of the other slots. */
START_TEST(the_only_slot_with_victims_gives_many_in_a_round)
{
    const unsigned kept_slots = 4096;
    const unsigned victims = 1000;
    for (unsigned i = 0; i < 30 * CACHE_KEYS; i++) {
        set_number(store_keyspace(store, (uint16_t)(1 + i % kept_slots)), i, "x", 0);
    }
    for (unsigned i = 1; i <= victims; i++) {
        set_number(store_keyspace(store, 0), i, "x", i);
    }
    const struct evictor_filter filter = {.spares = spares_lasting,
                                          .spares_all = must_see_each_key};
    evictor.filter = &filter;
    evictor_begin(&evictor, EVICTION_TTL);
    unsigned steps = 0;
    for (unsigned evicted = 0; evicted < victims / 2; steps++) {
        struct keyspace *keys = NULL;
        const struct object *victim = evict_step(&evictor, store, &keys);
        evicted += victim != NULL && delete_number(keys, key_number(victim));
    }
    ck_assert_uint_lt(steps, 5 * 10 * kept_slots);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("uneven slots");
    TCase *tests = tcase_create("uneven slots");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 300);
    tcase_add_loop_test(tests, keys_in_use_stay, 0, COUNT_OF(layouts) * COUNT_OF(policies));
    tcase_add_loop_test(tests, each_key_has_the_same_chance_at_random, 0, 2 * COUNT_OF(layouts));
    tcase_add_test(tests, two_rounds_find_the_only_victim_in_a_large_slot);
    tcase_add_test(tests, a_large_slot_without_victims_costs_few_steps);
    tcase_add_test(tests, the_only_slot_with_victims_gives_many_in_a_round);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
