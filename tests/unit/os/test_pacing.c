#include "node/os/pacing.h"

#include <check.h>
#include <string.h>

#define LIMIT_US 200
#define CLIENTS_MAX 1000

static struct pacing pacing;
static uint32_t marks[CLIENTS_MAX + 1];
static uint64_t now_us;

static void setup(void)
{
    memset(&pacing, 0, sizeof(pacing));
    memset(marks, 0, sizeof(marks));
    now_us = 1000000;
    ck_assert_uint_eq(pacing_interval_us(&pacing, now_us, LIMIT_US), 0);
}

/* One window with so many receives. Returns the interval that follows from it. */
static uint32_t window(unsigned clients, unsigned from_clients, unsigned from_peers,
                       uint32_t limit_us)
{
    for (unsigned i = 0; i < from_clients; i++) {
        pacing_note(&pacing, &marks[i % clients], false);
    }
    for (unsigned i = 0; i < from_peers; i++) {
        pacing_note(&pacing, &marks[CLIENTS_MAX], true);
    }
    now_us += PACING_WINDOW_US;
    return pacing_interval_us(&pacing, now_us, limit_us);
}

START_TEST(it_waits_for_a_quarter_of_many_busy_clients)
{
    ck_assert_uint_eq(window(32, 1600, 0, LIMIT_US), 50);
    ck_assert_uint_eq(window(64, 1600, 0, LIMIT_US), 100);
    ck_assert_uint_eq(window(200, 1600, 0, LIMIT_US), LIMIT_US);
    ck_assert_uint_eq(pacing_interval_us(&pacing, now_us + 1, LIMIT_US), LIMIT_US);
}
END_TEST

START_TEST(it_does_not_wait_in_vain)
{
    ck_assert_uint_eq(window(31, 1600, 0, LIMIT_US), 0);         /* few clients */
    ck_assert_uint_eq(window(CLIENTS_MAX, 799, 0, LIMIT_US), 0); /* a low rate */
    ck_assert_uint_eq(window(200, 1600, 100, LIMIT_US), 0);      /* other nodes take part */
    ck_assert_uint_eq(window(200, 1600, 0, 0), 0);               /* switched off */
    ck_assert_uint_eq(window(1, 0, 0, LIMIT_US), 0);
}
END_TEST

START_TEST(a_pause_ends_the_waiting)
{
    ck_assert_uint_gt(window(200, 100000, 0, LIMIT_US), 0);
    now_us += 2 * PACING_WINDOW_US;
    ck_assert_uint_eq(window(200, 100000, 0, LIMIT_US), 0);
}
END_TEST

static bool yields_after_input(void)
{
    pacing_note(&pacing, marks, false);
    return pacing_yields(&pacing, now_us);
}

START_TEST(it_yields_once_after_input)
{
    ck_assert(!pacing_yields(&pacing, now_us));
    ck_assert(yields_after_input());
    ck_assert(!pacing_yields(&pacing, now_us));
}
END_TEST

/* How much of ten seconds is spent in yields that last so long. */
static uint64_t time_yielded_us(uint64_t each_us)
{
    uint64_t yielded_us = 0;
    for (const uint64_t end_us = now_us + 10000000; now_us < end_us; now_us += 100) {
        if (yields_after_input()) {
            pacing_note_yield(&pacing, now_us, now_us + each_us);
            now_us += each_us;
            yielded_us += each_us;
        }
    }
    return yielded_us;
}

START_TEST(a_neighbour_that_keeps_the_core_gets_it_seldom)
{
    ck_assert_uint_eq(time_yielded_us(100), 5000000);
    const uint64_t yielded_us = time_yielded_us(4000);
    ck_assert_uint_gt(yielded_us, 50000);
    ck_assert_uint_lt(yielded_us, 120000);
}
END_TEST

START_TEST(rare_long_yields_do_not_end_the_short_ones)
{
    for (int i = 0; i < 100000; i++) {
        const uint64_t lasts_us = i % 100 == 0 ? 1500 : 20;
        ck_assert(yields_after_input());
        pacing_note_yield(&pacing, now_us, now_us + lasts_us);
        now_us += lasts_us;
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("pacing");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, NULL);
    tcase_add_test(tests, it_waits_for_a_quarter_of_many_busy_clients);
    tcase_add_test(tests, it_does_not_wait_in_vain);
    tcase_add_test(tests, a_pause_ends_the_waiting);
    tcase_add_test(tests, it_yields_once_after_input);
    tcase_add_test(tests, a_neighbour_that_keeps_the_core_gets_it_seldom);
    tcase_add_test(tests, rare_long_yields_do_not_end_the_short_ones);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
