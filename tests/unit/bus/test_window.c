#include "node/bus/window.h"

#include <check.h>

static struct window window;
static uint64_t now_us;

static void setup(void)
{
    window = (struct window){0};
    now_us = 5000000;
}

static void fill(void)
{
    if (window_ahead(&window) == 0) {
        window_begin(&window, now_us);
    }
    while (!window_is_full(&window, now_us)) {
        window.sent++;
    }
}

/* Each `step_us`, the peer reaches at most so many requests. */
static void run(unsigned steps, uint64_t step_us, uint64_t most)
{
    for (unsigned i = 0; i < steps; i++) {
        fill();
        now_us += step_us;
        window_reach(&window, window_ahead(&window) < most ? window.sent : window.reached + most);
        window_measure(&window, now_us);
    }
    fill();
}

START_TEST(it_holds_what_the_peer_does_in_its_time)
{
    run(1000, 1000, 100);
    ck_assert_double_eq_tol((double)window_ahead(&window), 5100, 100);
    run(100, 10000, 20);
    ck_assert_double_eq_tol((double)window.size, 102, 5);
}
END_TEST

START_TEST(a_long_round_trip_does_not_limit_it)
{
    run(3, 200000, UINT64_MAX);
    ck_assert_uint_gt(window_ahead(&window), 4 * WINDOW_SIZE_MIN);
}
END_TEST

static void ask_one_by_one(unsigned count, uint64_t round_trip_us)
{
    for (unsigned i = 0; i < count; i++) {
        window_begin(&window, now_us);
        window_reach(&window, ++window.sent);
        now_us += round_trip_us;
        window_measure(&window, now_us);
    }
}

START_TEST(for_a_far_and_idle_peer_it_grows_fast_and_stays)
{
    ask_one_by_one(3, 80000);
    run(2, 80000, UINT64_MAX);
    ck_assert_uint_ge(window_ahead(&window), 1000);
    window_reach(&window, window.sent);
    window_measure(&window, now_us += 80000);
    ask_one_by_one(30, 80000);
    fill();
    ck_assert_uint_ge(window_ahead(&window), 1000);
}
END_TEST

START_TEST(it_opens_for_a_silent_peer)
{
    fill();
    ck_assert(window_is_full(&window, now_us + WINDOW_SILENCE_US - 1));
    ck_assert(!window_is_full(&window, now_us + WINDOW_SILENCE_US));
}
END_TEST

START_TEST(a_late_answer_to_an_early_request_changes_nothing)
{
    fill();
    window_reach(&window, window.sent);
    window_reach(&window, 1);
    ck_assert_uint_eq(window_ahead(&window), 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("window");
    TCase *tcase = tcase_create("window");
    tcase_add_checked_fixture(tcase, setup, NULL);
    tcase_add_test(tcase, it_holds_what_the_peer_does_in_its_time);
    tcase_add_test(tcase, a_long_round_trip_does_not_limit_it);
    tcase_add_test(tcase, for_a_far_and_idle_peer_it_grows_fast_and_stays);
    tcase_add_test(tcase, it_opens_for_a_silent_peer);
    tcase_add_test(tcase, a_late_answer_to_an_early_request_changes_nothing);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
