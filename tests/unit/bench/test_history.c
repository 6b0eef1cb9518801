#include "bench/torc_bench/history.h"

#include <check.h>
#include <stdlib.h>

#define MS UINT64_C(1000000)

/* One operation every 10 ms. */
static struct history *record(uint64_t length_ms, uint64_t latency_ms)
{
    struct history *history = calloc(1, sizeof(*history));
    ck_assert_ptr_nonnull(history);
    for (uint64_t now_ms = 0; now_ms < length_ms; now_ms += 10) {
        interval_count_success(history_at(history, now_ms * MS), latency_ms * MS);
    }
    return history;
}

START_TEST(a_long_run_has_longer_intervals_and_loses_nothing)
{
    struct history *brief = record(800, 100);
    struct history *lengthy = record(200000, 1);
    history_merge(brief, lengthy);
    history_finish(brief, 200000 * MS);
    ck_assert_uint_eq(history_interval_ns(brief), 400 * MS);
    ck_assert_uint_eq(brief->count, 500);
    for (size_t i = 0; i < brief->count; i++) {
        ck_assert_uint_eq(brief->intervals[i].operations, i < 2 ? 80 : 40);
    }
    ck_assert_uint_eq(interval_latency_us(&brief->intervals[1], 0.5), 1023);
    ck_assert_uint_eq(interval_latency_us(&brief->intervals[1], 0.99), 100000);
    ck_assert_uint_eq(interval_latency_us(&brief->intervals[2], 0.99), 1000);
    free(brief);
    free(lengthy);
}
END_TEST

START_TEST(the_last_interval_takes_the_rest)
{
    struct history *history = record(250, 1);
    history_at(history, 3250 * MS)->failed++;
    history_finish(history, 250 * MS);
    ck_assert_uint_eq(history->count, 2);
    ck_assert_uint_eq(history->intervals[1].operations, 15);
    ck_assert_uint_eq(history->intervals[1].failed, 1);
    history_finish(history, 0);
    ck_assert_uint_eq(history->count, 1);
    free(history);
}
END_TEST

START_TEST(silence_at_the_end_is_part_of_the_run)
{
    struct history *history = record(100, 1);
    history_finish(history, 1000 * MS);
    ck_assert_uint_eq(history->count, 10);
    free(history);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("history");
    TCase *tcase = tcase_create("history");
    tcase_add_test(tcase, a_long_run_has_longer_intervals_and_loses_nothing);
    tcase_add_test(tcase, the_last_interval_takes_the_rest);
    tcase_add_test(tcase, silence_at_the_end_is_part_of_the_run);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
