#include "node/store/keys/stamps.h"
#include "tests/unit/store/evict_step.h"
#include "tests/unit/store/support.h"

#define STEPS_MAX 100000

static struct store *store;
static struct evictor evictor;
static uint64_t now_ms;

static void pass(uint64_t time_ms)
{
    now_ms += time_ms;
    store_set_time(store, now_ms);
}

static void setup(void)
{
    store = store_create();
    ck_assert_ptr_nonnull(store);
    evictor_init(&evictor, 3);
    now_ms = UINT64_C(1700000000000);
    store_set_time(store, now_ms);
}

static void teardown(void)
{
    store_destroy(store);
}

/* Slots are in no order of the numbers: the hand goes by slots. */
static struct keyspace *keys_of(uint64_t number)
{
    return store_keyspace(store, (uint16_t)(number * UINT64_C(0x9e3779b97f4a7c15) >> 50));
}

static void add(uint64_t number, uint64_t expire_at_ms)
{
    set_number(keys_of(number), number, "x", expire_at_ms);
    keyspace_touch(keys_of(number), find_number(keys_of(number), number));
}

static void use(uint64_t number)
{
    struct object *object = find_number(keys_of(number), number);
    if (object != NULL) {
        keyspace_touch(keys_of(number), object);
    }
}

/* Evicts one and says which; UINT64_MAX if none was found in so many steps. */
static uint64_t evict(enum eviction_policy policy)
{
    evictor_begin(&evictor, policy);
    for (unsigned i = 0; i < STEPS_MAX; i++) {
        struct keyspace *keys;
        const struct object *victim = evict_step(&evictor, store, &keys);
        if (victim != NULL) {
            uint64_t number = key_number(victim);
            require(delete_number(keys, number));
            return number;
        }
    }
    return UINT64_MAX;
}

START_TEST(the_longest_unused_goes_first)
{
    store_set_eviction(store, EVICTION_LRU, true);
    for (unsigned i = 0; i < 1000; i++) {
        pass(100);
        add(i, 0);
    }
    pass(100);
    for (unsigned i = 0; i < 500; i++) {
        use(i);
    }
    uint64_t sum = 0;
    for (unsigned i = 0; i < 100; i++) {
        uint64_t number = evict(EVICTION_LRU);
        ck_assert_uint_ge(number, 500);
        sum += number;
    }
    /* Those that were used an age ago, of the rest: exact order would have the mean 550. */
    ck_assert_uint_lt(sum / 100, 620);
}
END_TEST

START_TEST(the_least_often_used_goes_first)
{
    store_set_eviction(store, EVICTION_LFU, true);
    for (unsigned i = 0; i < 1000; i++) {
        add(i, 0);
        for (unsigned uses = 0; i < 500 && uses < 200; uses++) {
            use(i);
        }
    }
    for (unsigned i = 0; i < 300; i++) {
        ck_assert_uint_ge(evict(EVICTION_LFU), 500);
    }
    unsigned frequency = 0;
    ck_assert(keyspace_frequency(keys_of(0), find_number(keys_of(0), 0), &frequency));
    ck_assert_uint_gt(frequency, 8);
    unsigned later = 0;
    pass(UINT64_C(5) * 60000);
    ck_assert(keyspace_frequency(keys_of(0), find_number(keys_of(0), 0), &later));
    ck_assert_uint_eq(later, frequency - 5);
}
END_TEST

START_TEST(any_goes_at_random)
{
    for (unsigned i = 0; i < 4000; i++) {
        add(i, 0);
    }
    uint64_t sum = 0;
    for (unsigned i = 0; i < 400; i++) {
        sum += evict(EVICTION_RANDOM);
    }
    ck_assert_uint_gt(sum / 400, 1700);
    ck_assert_uint_lt(sum / 400, 2300);
}
END_TEST

/* However few keys have an expiry, they are found; and none is made up when they are gone. */
START_TEST(only_keys_with_an_expiry_go)
{
    static const enum eviction_policy policies[] = {
        EVICTION_TTL, EVICTION_VOLATILE_LRU, EVICTION_VOLATILE_LFU, EVICTION_VOLATILE_RANDOM};
    store_set_eviction(store, policies[_i], true);
    for (unsigned i = 0; i < 20000; i++) {
        add(i, i % 4000 == 0 ? now_ms + 20000 - i : 0);
    }
    for (unsigned left = 5; left > 0; left--) {
        uint64_t number = evict(policies[_i]);
        ck_assert_uint_eq(number % 4000, 0);
        ck_assert_uint_eq(store_expiry_count(store), left - 1);
    }
    ck_assert_uint_eq(evict(policies[_i]), UINT64_MAX);
    ck_assert_uint_gt(evictor.walk.fruitless, SLOT_COUNT);
}
END_TEST

START_TEST(the_soonest_to_expire_goes_first)
{
    for (unsigned i = 0; i < 1000; i++) {
        add(i, now_ms + 1000 + i);
    }
    uint64_t sum = 0;
    for (unsigned i = 0; i < 100; i++) {
        sum += evict(EVICTION_TTL);
    }
    ck_assert_uint_lt(sum / 100, 150); /* exact order: 50 */
}
END_TEST

#define CACHE_KEYS 1000u /* of the next tests; as many new keys make a turnover */
#define NEW_KEYS_FROM 100000u

/* With the numbers from 0. Eviction moves them to the main queue. */
static void fill_with_used_keys(void)
{
    store_set_eviction(store, EVICTION_S3FIFO, true);
    for (unsigned i = 0; i < CACHE_KEYS; i++) {
        add(i, 0);
        use(i);
        use(i);
    }
}

static unsigned count_used_keys(void)
{
    unsigned left = 0;
    for (unsigned i = 0; i < CACHE_KEYS; i++) {
        left += find_number(keys_of(i), i) != NULL;
    }
    return left;
}

static void displace_a_key(unsigned step)
{
    add(NEW_KEYS_FROM + step, 0);
    ck_assert_uint_ne(evict(EVICTION_S3FIFO), UINT64_MAX);
}

/* Each key is read once in 2.5 turnovers. In the second run, twenty keys come and go without any
 * eviction for each key of the scan, as locks do. */
START_TEST(what_is_used_survives_a_scan)
{
    const unsigned short_lived = _i == 0 ? 0 : 20;
    fill_with_used_keys();
    for (unsigned i = 0; i < 10 * CACHE_KEYS; i++) {
        displace_a_key(i);
        if (i % 5 < 2) {
            use((i / 5 * 2 + i % 5) % CACHE_KEYS);
        }
        for (unsigned lock = CACHE_KEYS; lock < CACHE_KEYS + short_lived; lock++) {
            add(lock, 0);
            require(delete_number(keys_of(lock), lock));
        }
    }
    ck_assert_uint_gt(count_used_keys(), 850);
    ck_assert_uint_eq(store_key_count(store), CACHE_KEYS);
    ck_assert_uint_gt(store_eviction_memory(store), 0);
}
END_TEST

/* New keys are read only once, and later than the small queue would keep them. So none of them
 * enters the main queue. */
START_TEST(abandoned_keys_give_way)
{
    const unsigned read_after = CACHE_KEYS * 15 / 100;
    unsigned found = 0;
    fill_with_used_keys();
    for (unsigned i = 0; i < 5 * CACHE_KEYS; i++) {
        displace_a_key(i);
        const uint64_t read = NEW_KEYS_FROM + i - read_after;
        found += i >= 4 * CACHE_KEYS && find_number(keys_of(read), read) != NULL;
        use(read);
    }
    ck_assert_uint_ge(found, CACHE_KEYS * 9 / 10);
    ck_assert_uint_le(count_used_keys(), CACHE_KEYS / 10);
}
END_TEST

/* Much has come and gone since the keys were used, but the node has evicted few keys: the others
 * were locks, or were evicted for a tenant's limit. */
START_TEST(only_the_evictions_of_the_node_make_keys_overdue)
{
    unsigned step = 0;
    fill_with_used_keys();
    while (step < CACHE_KEYS / 2) {
        displace_a_key(step++);
    }
    evictor.ignores_turnover = true;
    for (unsigned i = 0; i < 10 * CACHE_KEYS; i++) {
        if (_i == 0) {
            add(CACHE_KEYS, 0);
            require(delete_number(keys_of(CACHE_KEYS), CACHE_KEYS));
        } else {
            displace_a_key(step++);
        }
    }
    evictor.ignores_turnover = false;
    for (unsigned i = 0; i < 2 * CACHE_KEYS; i++) {
        displace_a_key(step++);
    }
    ck_assert_uint_gt(count_used_keys(), 850);
}
END_TEST

/* All keys of the main queue become overdue together, and all are in use. */
START_TEST(no_eviction_waits_for_all_overdue_keys)
{
    unsigned most_renewed = 0;
    uint32_t stamps[CACHE_KEYS] = {0};
    fill_with_used_keys();
    for (unsigned step = 0; step < 4 * CACHE_KEYS; step++) {
        displace_a_key(step);
        unsigned renewed = 0;
        for (unsigned i = 0; i < CACHE_KEYS && step >= 5 * CACHE_KEYS / 2; i++) {
            use(i);
            const struct object *object = find_number(keys_of(i), i);
            const uint32_t time = object == NULL ? 0 : object_stamp(object) & STAMP_TIME;
            renewed += stamps[i] != 0 && time != stamps[i];
            stamps[i] = time;
        }
        most_renewed = renewed > most_renewed ? renewed : most_renewed;
    }
    ck_assert_uint_gt(most_renewed, 0);
    ck_assert_uint_lt(most_renewed, 20);
}
END_TEST

/* One that comes back soon after it was evicted goes to the main queue at once. */
START_TEST(who_comes_back_is_remembered)
{
    store_set_eviction(store, EVICTION_S3FIFO, true);
    store_fit_eviction(store, 1000);
    for (unsigned i = 0; i < 1000; i++) {
        add(i, 0);
    }
    uint32_t share = atomic_load(&store->eviction->small_share);
    unsigned back = 0;
    for (unsigned i = 0; i < 100; i++) {
        uint64_t number = evict(EVICTION_S3FIFO);
        add(number, 0);
        back += (object_stamp(find_number(keys_of(number), number)) & STAMP_MAIN) != 0;
    }
    ck_assert_uint_gt(back, 90);
    ck_assert_uint_gt(atomic_load(&store->eviction->small_share), share);
    uint64_t idle_ms;
    ck_assert(!keyspace_idle_ms(keys_of(1), find_number(keys_of(1), 1), &idle_ms));
}
END_TEST

/* What came with a refill was never accessed here: it is not the first to go. */
START_TEST(what_was_never_accessed_is_as_new)
{
    static const enum eviction_policy policies[] = {EVICTION_S3FIFO, EVICTION_LRU, EVICTION_LFU};
    store_set_eviction(store, policies[_i], true);
    for (unsigned i = 0; i < 500; i++) {
        add(i, 0);
    }
    pass(60000);
    for (unsigned i = 500; i < 1000; i++) {
        set_number(keys_of(i), i, "x", 0);
    }
    for (unsigned i = 0; i < 100; i++) {
        (void)evict(policies[_i]);
    }
    unsigned left = 0;
    for (unsigned i = 500; i < 1000; i++) {
        left += find_number(keys_of(i), i) != NULL;
    }
    ck_assert_uint_gt(left, 430);
}
END_TEST

START_TEST(filled_slots_are_known)
{
    ck_assert_uint_eq(store_next_filled(store, 0), SLOT_COUNT);
    struct keyspace *first = store_keyspace(store, 63);
    struct keyspace *last = store_keyspace(store, SLOT_COUNT - 1);
    set_number(first, 1, "x", 0);
    set_number(last, 2, "x", 0);
    ck_assert_uint_eq(store_next_filled(store, 0), 63);
    ck_assert_uint_eq(store_next_filled(store, 63), 63);
    ck_assert_uint_eq(store_next_filled(store, 64), SLOT_COUNT - 1);
    ck_assert_uint_eq(store_next_filled_before(store, 0, 64), 63);
    ck_assert_uint_eq(store_next_filled_before(store, 0, 62), 62);
    ck_assert_uint_eq(store_next_filled_before(store, 64, 200), 200);
    ck_assert_uint_eq(store_key_count(store), 2);
    require(delete_number(first, 1));
    keyspace_clear(last);
    ck_assert_uint_eq(store_next_filled(store, 0), SLOT_COUNT);
    set_number(last, 2, "x", 0);
    keyspace_discard(last);
    ck_assert_uint_eq(store_next_filled(store, 0), SLOT_COUNT);
}
END_TEST

/* If the small queue had a tenth of the keys, it would hold only five here. */
START_TEST(large_values_in_the_main_queue_leave_room_for_new_keys)
{
    static char large[100000];
    const uint64_t large_count = 50;
    const uint64_t new_count = 200;
    memset(large, 'x', sizeof(large) - 1);
    store_set_eviction(store, EVICTION_S3FIFO, true);
    for (uint64_t i = 0; i < large_count; i++) {
        set_number(keys_of(i), i, large, 0);
        object_set_stamp(find_number(keys_of(i), i), stamp_of(STAMP_MAIN, 0, 1));
    }
    for (uint64_t i = 0; i < new_count; i++) {
        add(large_count + i, 0);
    }
    unsigned new_evicted = 0;
    for (uint64_t large_evicted = 0; large_evicted < 10;) {
        const bool is_large = evict(EVICTION_S3FIFO) < large_count;
        large_evicted += is_large;
        new_evicted += !is_large;
    }
    ck_assert_uint_lt(new_evicted, new_count / 4); /* it takes some keys to learn the sizes */
}
END_TEST

static void add_sized(uint64_t number, size_t size)
{
    static char value[100001];
    memset(value, 'x', size);
    value[size] = '\0';
    set_number(keys_of(number), number, value, 0);
    use(number);
}

START_TEST(a_large_key_leaves_the_small_queue_sooner)
{
    store_set_eviction(store, EVICTION_S3FIFO, true);
    for (unsigned i = 0; i < 2000; i++) {
        add_sized(i, i % 2 == 0 ? 100 : 1600);
    }
    unsigned large = 0;
    for (unsigned i = 0; i < 300; i++) {
        large += evict(EVICTION_S3FIFO) % 2 == 1;
    }
    ck_assert_uint_gt(large, 280);
}
END_TEST

/* The keys from 500 on are worth less: they are larger, have fewer hits, or were idle for longer.
 */
START_TEST(the_lowest_hit_density_goes_first)
{
    enum { BY_SIZE, BY_HITS, BY_IDLE_TIME };
    store_set_eviction(store, EVICTION_HIT_DENSITY, true);
    for (unsigned i = 0; i < 1000; i++) {
        add_sized(i, _i == BY_SIZE && i >= 500 ? 1000 : 100);
        const bool has_hits = _i == BY_IDLE_TIME || (_i == BY_HITS && i < 500);
        for (unsigned hit = 0; has_hits && hit < 8; hit++) {
            use(i);
        }
    }
    for (unsigned i = 0; _i == BY_IDLE_TIME && i < 500; i++) {
        use(i);
    }
    for (unsigned i = 0; i < 200; i++) {
        const uint64_t number = evict(EVICTION_HIT_DENSITY);
        ck_assert(number >= 500 && number < 1000);
    }
}
END_TEST

START_TEST(hit_density_finds_rare_large_values)
{
    store_set_eviction(store, EVICTION_HIT_DENSITY, true);
    for (unsigned i = 0; i < 10000; i++) {
        add_sized(i, i >= 5000 && i < 5100 ? 100000 : 10);
    }
    unsigned small = 0;
    for (unsigned i = 0; i < 50; i++) {
        small += evict(EVICTION_HIT_DENSITY) / 100 != 50;
    }
    ck_assert_uint_lt(small, 20);
}
END_TEST

/* As after a restart. Each choice must free memory, and a key that was used since must stay. */
START_TEST(hit_density_evicts_at_once_among_keys_without_stamps)
{
    store_set_eviction(store, EVICTION_HIT_DENSITY, true);
    for (unsigned i = 0; i < 5000; i++) {
        set_number(keys_of(i), i, "x", 0);
    }
    for (unsigned i = 0; i < 500; i++) {
        use(i);
    }
    evictor_begin(&evictor, EVICTION_HIT_DENSITY);
    struct keyspace *keys;
    for (unsigned steps = 0; evict_step(&evictor, store, &keys) == NULL; steps++) {
        ck_assert_uint_lt(steps, 20);
    }
    for (unsigned i = 0; i < 200; i++) {
        ck_assert_uint_ge(evict(EVICTION_HIT_DENSITY), 500);
    }
}
END_TEST

/* Values that go to flash and return are no new keys, but they too must make the others older. */
START_TEST(a_hot_key_cools_while_values_move)
{
    store_set_eviction(store, EVICTION_HIT_DENSITY, true);
    for (unsigned i = 0; i < 100; i++) {
        add(i, 0);
    }
    const struct object *object = find_number(keys_of(0), 0);
    ck_assert(!keyspace_is_hot(keys_of(0), object));
    use(0);
    use(0);
    ck_assert(keyspace_is_hot(keys_of(0), object));
    evictor_begin(&evictor, EVICTION_HIT_DENSITY);
    evictor.keeps_keys = true;
    for (unsigned moved = 0; moved < 100;) {
        struct keyspace *keys;
        moved += evict_step(&evictor, store, &keys) != NULL;
    }
    ck_assert(!keyspace_is_hot(keys_of(0), object));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("evictor");
    TCase *tests = tcase_create("evictor");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 300);
    tcase_add_test(tests, the_longest_unused_goes_first);
    tcase_add_test(tests, the_least_often_used_goes_first);
    tcase_add_test(tests, any_goes_at_random);
    tcase_add_loop_test(tests, only_keys_with_an_expiry_go, 0, 4);
    tcase_add_test(tests, the_soonest_to_expire_goes_first);
    tcase_add_loop_test(tests, what_is_used_survives_a_scan, 0, 2);
    tcase_add_test(tests, abandoned_keys_give_way);
    tcase_add_loop_test(tests, only_the_evictions_of_the_node_make_keys_overdue, 0, 2);
    tcase_add_test(tests, no_eviction_waits_for_all_overdue_keys);
    tcase_add_test(tests, large_values_in_the_main_queue_leave_room_for_new_keys);
    tcase_add_test(tests, who_comes_back_is_remembered);
    tcase_add_loop_test(tests, what_was_never_accessed_is_as_new, 0, 3);
    tcase_add_test(tests, a_large_key_leaves_the_small_queue_sooner);
    tcase_add_loop_test(tests, the_lowest_hit_density_goes_first, 0, 3);
    tcase_add_test(tests, hit_density_finds_rare_large_values);
    tcase_add_test(tests, hit_density_evicts_at_once_among_keys_without_stamps);
    tcase_add_test(tests, a_hot_key_cools_while_values_move);
    tcase_add_test(tests, filled_slots_are_known);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
