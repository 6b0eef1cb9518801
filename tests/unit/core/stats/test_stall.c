#include "node/core/stats/stall.h"

#include <check.h>

#define PERIOD_MS 300

static struct stall stall;
static struct stall_look look;

static void setup(void)
{
    stall = (struct stall){0};
    look = (struct stall_look){
        .progress = 1, .now_ms = 5000000, .period_ms = PERIOD_MS, .limit_ms = 2000};
    ck_assert_int_eq(stall_judge(&stall, &look), STALL_UNCHANGED);
}

static enum stall_change look_after(uint64_t passed_ms)
{
    look.now_ms += passed_ms;
    return stall_judge(&stall, &look);
}

static void expect_no_change(unsigned looks, uint64_t passed_ms)
{
    for (unsigned i = 0; i < looks; i++) {
        ck_assert_int_eq(look_after(passed_ms), STALL_UNCHANGED);
    }
}

START_TEST(a_thread_is_stuck_from_the_limit_on_until_it_makes_progress)
{
    expect_no_change(199, 10);
    ck_assert_int_eq(look_after(10), STALL_BEGAN);
    expect_no_change(1000, 10);
    ck_assert(stall.stuck);
    look.progress++;
    ck_assert_int_eq(look_after(10), STALL_ENDED);
    expect_no_change(199, 10);
    ck_assert_int_eq(look_after(10), STALL_BEGAN);
}
END_TEST

START_TEST(slow_progress_is_progress)
{
    for (int i = 0; i < 100; i++) {
        look.progress++;
        expect_no_change(7, PERIOD_MS);
    }
}
END_TEST

START_TEST(time_in_which_the_watcher_was_stopped_does_not_count)
{
    expect_no_change(2, 250);
    expect_no_change(1, 3600000);
    expect_no_change(10, 10);
}
END_TEST

START_TEST(one_look_is_never_enough)
{
    look.limit_ms = PERIOD_MS;
    expect_no_change(1, 3600000);
    ck_assert_int_eq(look_after(PERIOD_MS), STALL_BEGAN);
}
END_TEST

START_TEST(a_thread_that_has_not_begun_is_not_watched)
{
    look.progress = 0;
    expect_no_change(100, PERIOD_MS);
}
END_TEST

START_TEST(without_a_limit_no_thread_is_stuck)
{
    expect_no_change(6, PERIOD_MS);
    ck_assert_int_eq(look_after(PERIOD_MS), STALL_BEGAN);
    look.limit_ms = UINT64_MAX;
    ck_assert_int_eq(look_after(PERIOD_MS), STALL_ENDED);
    expect_no_change(100, PERIOD_MS);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("stall");
    TCase *tcase = tcase_create("stall");
    tcase_add_checked_fixture(tcase, setup, NULL);
    tcase_add_test(tcase, a_thread_is_stuck_from_the_limit_on_until_it_makes_progress);
    tcase_add_test(tcase, slow_progress_is_progress);
    tcase_add_test(tcase, time_in_which_the_watcher_was_stopped_does_not_count);
    tcase_add_test(tcase, one_look_is_never_enough);
    tcase_add_test(tcase, a_thread_that_has_not_begun_is_not_watched);
    tcase_add_test(tcase, without_a_limit_no_thread_is_stuck);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
