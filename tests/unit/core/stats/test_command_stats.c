#include "node/core/stats/command_stats.h"

#include "base/histogram.h"
#include "base/prng.h"
#include "node/core/stats/worker_stats.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>

static const struct command get = {.name = "get", .number = 3};

/* As a worker does for each call, which takes `time_ns` and up to 99 more. Returns how many were
 * timed. */
static uint64_t make_calls(struct command_stats *stats, uint64_t calls, uint64_t time_ns)
{
    uint64_t timed = 0;
    struct prng prng;
    prng_init(&prng, 1);
    for (uint64_t i = 0; i < calls; i++) {
        if (command_stats_due(stats, &get)) {
            command_stats_time(stats, &get, time_ns + prng_below(&prng, 100), true);
            timed++;
        }
        command_stats_called(stats, &get);
    }
    return timed;
}

static uint64_t sum_latencies(const struct command_cost *cost)
{
    uint64_t calls[LATENCY_BUCKETS] = {0};
    command_cost_sum_latencies(cost, calls);
    uint64_t sum = 0;
    for (size_t i = 0; i < LATENCY_BUCKETS; i++) {
        sum += calls[i];
    }
    return sum;
}

START_TEST(few_calls_are_all_timed)
{
    struct command_stats *stats = calloc(1, sizeof(*stats));
    ck_assert_uint_eq(make_calls(stats, 30, 100), 30);
    ck_assert_uint_ge(stat_read(&stats->cost[get.number]->time_ns), 30 * 100);
    ck_assert_uint_lt(stat_read(&stats->cost[get.number]->time_ns), 30 * 200);
    ck_assert_uint_eq(sum_latencies(stats->cost[get.number]), 30);
    command_stats_deinit(stats);
    free(stats);
}
END_TEST

START_TEST(slow_calls_are_all_timed)
{
    struct command_stats *stats = calloc(1, sizeof(*stats));
    ck_assert_uint_eq(make_calls(stats, 5000, 1000000), 5000);
    command_stats_deinit(stats);
    free(stats);
}
END_TEST

START_TEST(of_many_some_are_timed_for_all)
{
    const uint64_t calls = 1000000;
    struct command_stats *stats = calloc(1, sizeof(*stats));
    uint64_t timed = make_calls(stats, calls, 100);
    ck_assert_uint_gt(timed, calls / 192);
    ck_assert_uint_lt(timed, calls / 65 + 200);
    const struct command_cost *cost = stats->cost[get.number];
    ck_assert_uint_le(sum_latencies(cost), calls);
    ck_assert_uint_gt(sum_latencies(cost), calls - 200);
    double mean = (double)stat_read(&cost->time_ns) / (double)calls;
    ck_assert_double_eq_tol(mean, 149.5, 3);
    command_stats_deinit(stats);
    free(stats);
}
END_TEST

START_TEST(first_calls_again)
{
    struct command_stats *stats = calloc(1, sizeof(*stats));
    make_calls(stats, 100000, 100);
    uint64_t before = sum_latencies(stats->cost[get.number]);
    command_stats_restart(stats);
    ck_assert_uint_eq(make_calls(stats, 30, 100), 30);
    ck_assert_uint_eq(sum_latencies(stats->cost[get.number]), before + 30);
    command_stats_deinit(stats);
    free(stats);
}
END_TEST

START_TEST(longest_times_have_a_bucket)
{
    struct command_stats *stats = calloc(1, sizeof(*stats));
    command_stats_time(stats, &get, UINT64_C(1) << 60, true);
    command_stats_time(stats, &get, (UINT64_C(1) << LATENCY_BITS) - 1, true);
    command_stats_time(stats, &get, 5, false);
    uint64_t calls[LATENCY_BUCKETS] = {0};
    command_cost_sum_latencies(stats->cost[get.number], calls);
    ck_assert_uint_eq(calls[LATENCY_BUCKETS - 1], 2);
    ck_assert_uint_eq(sum_latencies(stats->cost[get.number]), 2);
    ck_assert_uint_eq(histogram_bucket_top(LATENCY_BUCKETS - 1, LATENCY_SUB_BITS),
                      (UINT64_C(1) << LATENCY_BITS) - 1);
    command_stats_deinit(stats);
    free(stats);
}
END_TEST

START_TEST(each_time_is_in_its_own_bucket)
{
    struct command_stats *stats = calloc(1, sizeof(*stats));
    uint64_t calls[LATENCY_BUCKETS];
    for (size_t i = 0; i < LATENCY_BUCKETS; i++) {
        const struct command_sums sums = {
            .calls = i, .timed = 1, .time_ns = histogram_bucket_top(i, LATENCY_SUB_BITS)};
        command_stats_add(stats, &get, &sums, true);
        calls[i] = 1000; /* of another thread */
    }
    command_cost_sum_latencies(stats->cost[get.number], calls);
    for (size_t i = 0; i < LATENCY_BUCKETS; i++) {
        ck_assert_uint_eq(calls[i], 1000 + i);
    }
    command_stats_deinit(stats);
    free(stats);
}
END_TEST

/* A node may have 64 workers, and an application a hundred commands. */
START_TEST(a_command_with_ordinary_times_takes_less_than_a_kilobyte)
{
    struct command_stats *stats = calloc(1, sizeof(*stats));
    for (uint64_t time_ns = 1000; time_ns <= 8000; time_ns += 10) {
        command_stats_time(stats, &get, time_ns, true);
    }
    const struct command_cost *cost = stats->cost[get.number];
    size_t size = sizeof(*cost);
    for (size_t row = 0; row < LATENCY_ROWS; row++) {
        size += cost->latency[row] == NULL ? 0 : sizeof(struct latency_row);
    }
    ck_assert_uint_lt(size, 1024);
    command_stats_deinit(stats);
    free(stats);
}
END_TEST

static void expect_name(const char *error, const char *name)
{
    struct command_stats *stats = calloc(1, sizeof(*stats));
    command_stats_error(stats, bytes_of(error), 2);
    ck_assert_uint_eq(stats->error_names, 1);
    ck_assert_str_eq(stats->errors[0].name, name);
    ck_assert_uint_eq(stat_read(&stats->errors[0].count), 2);
    free(stats);
}

START_TEST(errors_by_name)
{
    expect_name("-WRONGTYPE Operation against\r\n", "WRONGTYPE");
    expect_name("MOVED 1 a:2", "MOVED");
    expect_name("-ERR x\r\n", "ERR");
    expect_name("-OOM\r\n", "ERR");
    expect_name("- x\r\n", "ERR");
    expect_name("-wrong x\r\n", "ERR");
    expect_name("*1\r\n-WRONGTYPE x\r\n", "ERR");
    expect_name("", "ERR");
    expect_name("-ABCDEFGHIJKLMNOPQRSTUVWXYZABCDE x\r\n", "ABCDEFGHIJKLMNOPQRSTUVWXYZABCDE");
    expect_name("-ABCDEFGHIJKLMNOPQRSTUVWXYZABCDEF x\r\n", "ERR");
}
END_TEST

START_TEST(errors_have_a_limit)
{
    struct command_stats *stats = calloc(1, sizeof(*stats));
    char error[] = "-AA x";
    for (int i = 0; i < 2 * ERROR_NAMES_MAX; i++) {
        error[1] = (char)('A' + i / 26);
        error[2] = (char)('A' + i % 26);
        command_stats_error(stats, bytes_of(error), 1);
    }
    command_stats_error(stats, bytes_of("-AA x"), 1);
    ck_assert_uint_eq(stats->error_names, ERROR_NAMES_MAX);
    ck_assert_uint_eq(stat_read(&stats->errors[0].count), 2);
    free(stats);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("command_stats");
    TCase *tcase = tcase_create("command_stats");
    tcase_add_test(tcase, few_calls_are_all_timed);
    tcase_add_test(tcase, slow_calls_are_all_timed);
    tcase_add_test(tcase, of_many_some_are_timed_for_all);
    tcase_add_test(tcase, first_calls_again);
    tcase_add_test(tcase, longest_times_have_a_bucket);
    tcase_add_test(tcase, each_time_is_in_its_own_bucket);
    tcase_add_test(tcase, a_command_with_ordinary_times_takes_less_than_a_kilobyte);
    tcase_add_test(tcase, errors_by_name);
    tcase_add_test(tcase, errors_have_a_limit);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
