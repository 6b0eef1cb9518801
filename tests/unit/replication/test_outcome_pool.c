#include "replication/outcome_pool.h"

#include <check.h>
#include <pthread.h>

#define MEMORY 100000000
#define LIMIT (MEMORY / 1000 * OUTCOME_POOL_PERMILLE)
#define BLOCK 8192

static struct outcome_pool *pool;

static void setup(void)
{
    pool = outcome_pool_create();
    ck_assert_ptr_nonnull(pool);
}

static void teardown(void)
{
    outcome_pool_destroy(pool);
}

/* ---- memory ---- */

/* Allocates or frees blocks, until the pool has just more than `bytes`. */
static void fill_to(uint64_t bytes)
{
    while (outcome_pool_bytes(pool) > bytes) {
        outcome_pool_count(pool, 1, (struct block_change){.from = BLOCK});
    }
    while (outcome_pool_bytes(pool) <= bytes) {
        outcome_pool_count(pool, 2, (struct block_change){.to = BLOCK});
    }
}

START_TEST(test_blocks_count_as_the_allocator_rounds_them)
{
    static const size_t sizes[][2] = {{17, 32}, {128, 128}, {129, 160}, {288, 320}, {1025, 1280}};
    size_t from = 0;
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        outcome_pool_count(pool, i, (struct block_change){.from = from, .to = sizes[i][0]});
        ck_assert_uint_eq(outcome_pool_bytes(pool), sizes[i][1]);
        from = sizes[i][0];
    }
}
END_TEST

START_TEST(test_it_is_full_without_a_tick)
{
    ck_assert_int_eq(outcome_pool_tick(pool, MEMORY, 1), OUTCOME_POOL_SAME);
    fill_to(LIMIT - BLOCK);
    ck_assert(!outcome_pool_is_full(pool));
    fill_to(LIMIT);
    ck_assert(outcome_pool_is_full(pool));
}
END_TEST

START_TEST(test_it_follows_the_limit)
{
    fill_to(LIMIT);
    ck_assert_int_eq(outcome_pool_tick(pool, 0, 1), OUTCOME_POOL_SAME);
    ck_assert(!outcome_pool_is_crowded(pool));
    ck_assert_int_eq(outcome_pool_tick(pool, MEMORY, 2), OUTCOME_POOL_FILLED);
    ck_assert_int_eq(outcome_pool_tick(pool, 0, 2 + OUTCOME_POOL_FULL_MS), OUTCOME_POOL_HAS_ROOM);
}
END_TEST

START_TEST(test_being_full_does_not_flap)
{
    fill_to(LIMIT);
    ck_assert_int_eq(outcome_pool_tick(pool, MEMORY, 1), OUTCOME_POOL_FILLED);
    fill_to(0);
    ck_assert_int_eq(outcome_pool_tick(pool, MEMORY, OUTCOME_POOL_FULL_MS), OUTCOME_POOL_SAME);
    fill_to(LIMIT / 10 * 8);
    ck_assert_int_eq(outcome_pool_tick(pool, MEMORY, 2 * OUTCOME_POOL_FULL_MS), OUTCOME_POOL_SAME);
    ck_assert(outcome_pool_is_full(pool));
    fill_to(LIMIT / 10 * 7);
    ck_assert_int_eq(outcome_pool_tick(pool, MEMORY, 2 * OUTCOME_POOL_FULL_MS),
                     OUTCOME_POOL_HAS_ROOM);
    ck_assert(!outcome_pool_is_full(pool));
}
END_TEST

/* ---- senders ---- */

START_TEST(test_a_number_lasts_while_it_is_retained)
{
    struct senders *senders = &pool->senders;
    const uint16_t number = senders_retain(senders, 7);
    senders_hear(senders, number, 9);
    senders_hear(senders, number, 3);
    ck_assert_uint_eq(senders_retain(senders, 7), number);
    senders_release(senders, number);
    ck_assert_uint_ne(senders_retain(senders, 8), number);
    ck_assert_uint_eq(senders_settled(senders, number), 9);
    senders_release(senders, number);
    ck_assert_uint_eq(senders_retain(senders, 9), number);
    ck_assert_uint_eq(senders_settled(senders, number), 0);
}
END_TEST

START_TEST(test_the_table_has_a_limit)
{
    for (uint64_t origin = 1; origin <= SENDERS_MAX; origin++) {
        ck_assert_uint_eq(senders_retain(&pool->senders, origin), origin);
    }
    ck_assert_uint_eq(senders_retain(&pool->senders, SENDERS_MAX + 1), SENDER_NONE);
}
END_TEST

#define THREADS 4
#define ROUNDS 100000

/* Each origin only ever says its own value as SETTLED. `context` counts what is wrong. */
static void *come_and_go(void *context)
{
    struct senders *senders = &pool->senders;
    for (uint64_t round = 0; round < ROUNDS; round++) {
        const uint64_t origin = (1 + round % 3) * SENDERS_MAX; /* all in one bucket */
        const uint16_t number = senders_retain(senders, origin);
        if (number == SENDER_NONE) {
            continue;
        }
        senders_hear(senders, number, origin);
        uint16_t numbers[SENDERS_IN_BUCKET];
        senders_candidates(senders, origin, numbers);
        unsigned found = 0;
        for (size_t i = 0; i < SENDERS_IN_BUCKET; i++) {
            found += numbers[i] == number;
        }
        if (found != 1 || senders_origin(senders, number) != origin ||
            senders_settled(senders, number) != origin) {
            atomic_fetch_add((_Atomic unsigned *)context, 1);
        }
        senders_release(senders, number);
    }
    return NULL;
}

START_TEST(test_threads_never_mix_senders_up)
{
    _Atomic unsigned wrong = 0;
    pthread_t threads[THREADS];
    for (size_t i = 0; i < THREADS; i++) {
        ck_assert_int_eq(pthread_create(&threads[i], NULL, come_and_go, (void *)&wrong), 0);
    }
    for (size_t i = 0; i < THREADS; i++) {
        ck_assert_int_eq(pthread_join(threads[i], NULL), 0);
    }
    ck_assert_uint_eq(wrong, 0);
    ck_assert_uint_eq(pool->senders.taken[0], 0);
    ck_assert_uint_eq(pool->senders.buckets[0], 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("outcome_pool");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 60);
    tcase_add_test(tests, test_blocks_count_as_the_allocator_rounds_them);
    tcase_add_test(tests, test_it_is_full_without_a_tick);
    tcase_add_test(tests, test_it_follows_the_limit);
    tcase_add_test(tests, test_being_full_does_not_flap);
    tcase_add_test(tests, test_a_number_lasts_while_it_is_retained);
    tcase_add_test(tests, test_the_table_has_a_limit);
    tcase_add_test(tests, test_threads_never_mix_senders_up);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
