#include "node/os/pacing.h"

#include <check.h>
#include <string.h>

#define LIMIT_US 200
#define CLIENTS_MAX 1000

static struct pacing pacing;
static uint32_t last_windows[CLIENTS_MAX + 1];
static uint64_t now_us;

static void setup(void)
{
    memset(&pacing, 0, sizeof(pacing));
    memset(last_windows, 0, sizeof(last_windows));
    now_us = 1000000;
    ck_assert_uint_eq(pacing_interval_us(&pacing, now_us, LIMIT_US), 0);
}

/* One window with so many receives. Returns the interval that follows from it. */
static uint32_t window(unsigned clients, unsigned from_clients, unsigned from_peers,
                       uint32_t limit_us)
{
    for (unsigned i = 0; i < from_clients; i++) {
        pacing_note(&pacing, &last_windows[i % clients], false);
    }
    for (unsigned i = 0; i < from_peers; i++) {
        pacing_note(&pacing, &last_windows[CLIENTS_MAX], true);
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

int main(void)
{
    Suite *suite = suite_create("pacing");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, NULL);
    tcase_add_test(tests, it_waits_for_a_quarter_of_many_busy_clients);
    tcase_add_test(tests, it_does_not_wait_in_vain);
    tcase_add_test(tests, a_pause_ends_the_waiting);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
