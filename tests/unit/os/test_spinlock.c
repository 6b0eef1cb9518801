#include "node/os/spinlock.h"

#include "node/os/striped.h"

#include <check.h>
#include <pthread.h>
#include <stdbool.h>

START_TEST(a_free_lock_is_taken_at_once)
{
    struct spinlock lock = {0};
    spin_lock(&lock);
    spin_unlock(&lock);
    ck_assert(spin_try_lock(&lock));
    ck_assert(!spin_try_lock(&lock));
    spin_unlock(&lock);
    ck_assert(spin_try_lock(&lock));
}
END_TEST

START_TEST(whoever_claims_a_lock_has_it_next)
{
    struct spinlock lock = {0};
    spin_lock(&lock);
    ck_assert(!spin_claim(&lock));
    ck_assert(!spin_claim(&lock));
    spin_unlock(&lock);
    ck_assert(!spin_try_lock(&lock)); /* free, and kept for the claimer */
    ck_assert(spin_claim(&lock));
    ck_assert(!spin_try_lock(&lock));
    spin_unlock_claimed(&lock);
    ck_assert(spin_try_lock(&lock));
    spin_unlock(&lock);
    ck_assert(spin_claim(&lock)); /* nobody had it */
    ck_assert(!spin_try_lock(&lock));
    spin_unlock_claimed(&lock);
    ck_assert(spin_try_lock(&lock));
}
END_TEST

/* ---- many threads ---- */

#define THREADS 3
#define ROUNDS 20000

struct counted {
    struct spinlock lock;
    unsigned count; /* lock */
};

static void *count_up(void *context)
{
    struct counted *counted = context;
    for (unsigned i = 0; i < ROUNDS; i++) {
        spin_lock(&counted->lock);
        counted->count++;
        spin_unlock(&counted->lock);
    }
    return NULL;
}

START_TEST(one_thread_at_a_time_also_with_claims)
{
    struct counted counted = {0};
    pthread_t threads[THREADS];
    for (unsigned i = 0; i < THREADS; i++) {
        ck_assert_int_eq(pthread_create(&threads[i], NULL, count_up, &counted), 0);
    }
    for (unsigned i = 0; i < ROUNDS; i++) {
        while (!spin_claim(&counted.lock)) {
        }
        counted.count++;
        spin_unlock_claimed(&counted.lock);
    }
    for (unsigned i = 0; i < THREADS; i++) {
        ck_assert_int_eq(pthread_join(threads[i], NULL), 0);
    }
    ck_assert_uint_eq(counted.count, (THREADS + 1) * ROUNDS);
}
END_TEST

START_TEST(readers_of_a_striped_lock_wait_only_for_a_writer)
{
    static struct striped_lock lock;
    struct spinlock *taken[STRIPE_COUNT];
    for (unsigned i = 0; i < STRIPE_COUNT; i++) {
        taken[i] = striped_lock_one(&lock, i);
    }
    for (unsigned i = 0; i < STRIPE_COUNT; i++) {
        spin_unlock(taken[i]);
    }
    striped_lock_all(&lock);
    for (unsigned i = 0; i < STRIPE_COUNT; i++) {
        ck_assert(!spin_try_lock(taken[i]));
    }
}
END_TEST

START_TEST(a_striped_counter_is_exact_whichever_threads_add_and_subtract)
{
    static struct striped_counter counter;
    for (unsigned i = 0; i < 5000; i++) {
        striped_add(&counter, i, 2);
        striped_add(&counter, 0, -1);
        ck_assert(striped_exceeds(&counter, i));
        ck_assert(!striped_exceeds(&counter, i + 1));
    }
    ck_assert_uint_eq(striped_sum(&counter), 5000);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("spinlock");
    TCase *tests = tcase_create("all");
    tcase_add_test(tests, a_free_lock_is_taken_at_once);
    tcase_add_test(tests, whoever_claims_a_lock_has_it_next);
    tcase_add_test(tests, one_thread_at_a_time_also_with_claims);
    tcase_add_test(tests, readers_of_a_striped_lock_wait_only_for_a_writer);
    tcase_add_test(tests, a_striped_counter_is_exact_whichever_threads_add_and_subtract);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
