/* Whose clock is wrong, by those of a few nodes. */
#include "node/control/health/clock_watch.h"

#include <check.h>
#include <stdlib.h>

struct clocks {
    int64_t others[CLOCK_WATCH_PEERS];
    size_t count;
    int64_t ahead;
};

static const struct clocks cases[] = {
    {{0}, 0, 0},                         /* alone */
    {{5000}, 1, 0},                      /* of two the one that is ahead is to blame, */
    {{-5000}, 1, 5000},                  /* here this one */
    {{5000, 10}, 2, -10},                /* one of the others is wrong */
    {{-5000, -5010}, 2, 5000},           /* this one is ahead */
    {{5000, 5010}, 2, -5000},            /* or behind */
    {{3, -90000, 5, 70000}, 4, -3},      /* two wrong ones of five do not matter */
    {{-2000, -2001, -1999, 0}, 4, 1999}, /* most of the others agree */
};

START_TEST(the_middle_clock_is_right)
{
    struct clock_watch watch = {.count = cases[_i].count};
    for (size_t i = 0; i < watch.count; i++) {
        watch.ahead_ms[i] = cases[_i].others[i];
    }
    ck_assert_int_eq(clock_watch_ahead_ms(&watch), cases[_i].ahead);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("clock_watch");
    TCase *tests = tcase_create("clocks");
    tcase_add_loop_test(tests, the_middle_clock_is_right, 0, sizeof(cases) / sizeof(cases[0]));
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
