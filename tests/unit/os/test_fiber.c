#include "node/os/fiber.h"

#include <check.h>
#include <pthread.h>

#define STACK_SIZE (256u * 1024)

struct counter {
    struct fiber *fiber;
    unsigned depth;
    unsigned seen;
};

/* Suspends itself at each depth on the way back, with a value on its stack. */
static void descend(struct counter *counter, unsigned depth)
{
    volatile char frame[1024];
    frame[0] = (char)depth;
    if (depth < counter->depth) {
        descend(counter, depth + 1);
    }
    fiber_suspend(counter->fiber);
    counter->seen += (unsigned)frame[0];
}

static void count(void *context)
{
    descend(context, 1);
}

START_TEST(fibers_keep_their_stacks_and_are_used_again)
{
    struct counter counters[] = {{fiber_create(STACK_SIZE), 100, 0},
                                 {fiber_create(STACK_SIZE), 100, 0}};
    for (unsigned run = 1; run <= 2; run++) {
        fiber_prepare(counters[0].fiber, count, &counters[0]);
        fiber_prepare(counters[1].fiber, count, &counters[1]);
        for (unsigned i = 0; i <= 100; i++) {
            ck_assert(fiber_resume(counters[0].fiber) == (i == 100));
            ck_assert(fiber_resume(counters[1].fiber) == (i == 100));
        }
        ck_assert_uint_eq(counters[0].seen, run * 5050);
        ck_assert_uint_eq(counters[1].seen, run * 5050);
    }
    fiber_destroy(counters[0].fiber);
    fiber_destroy(counters[1].fiber);
    fiber_destroy(fiber_create(STACK_SIZE));
}
END_TEST

static void *resume(void *fiber)
{
    return fiber_resume(fiber) ? fiber : NULL;
}

START_TEST(any_thread_resumes_a_fiber)
{
    struct counter counter = {fiber_create(STACK_SIZE), 10, 0};
    fiber_prepare(counter.fiber, count, &counter);
    for (void *ended = NULL; ended == NULL;) {
        pthread_t thread;
        ck_assert_int_eq(pthread_create(&thread, NULL, resume, counter.fiber), 0);
        ck_assert_int_eq(pthread_join(thread, &ended), 0);
        ended = ended != NULL ? ended : resume(counter.fiber);
    }
    ck_assert_uint_eq(counter.seen, 55);
    fiber_destroy(counter.fiber);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("fiber");
    TCase *tests = tcase_create("all");
    tcase_add_test(tests, fibers_keep_their_stacks_and_are_used_again);
    tcase_add_test(tests, any_thread_resumes_a_fiber);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
