/* The pure parts of observe/: the slow log, spikes and the feed. */
#include "node/observe/observe.h"

#include "base/prng.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

START_TEST(the_slow_log_is_bounded_and_its_ids_grow)
{
    static char name[4096];
    const struct bytes words = BYTES_LITERAL("*1\r\n$4\r\nPING\r\n");
    struct command_log log = {0};
    memset(name, 'n', sizeof(name) - 1);
    for (uint64_t i = 0; i < 3000; i++) {
        command_log_add(&log, &(struct logged_command){words, 5000 - i, 1, UNKNOWN_CLIENT, name});
        command_log_trim(&log, UINT64_MAX);
    }
    ck_assert_uint_eq(log.last_id, 7999);
    ck_assert_uint_le(log.bytes, COMMAND_LOG_BYTES_MAX);
    ck_assert_uint_gt(log.count, 2000);
    command_log_trim(&log, 0);
    ck_assert_uint_eq(log.bytes, 0);
}
END_TEST

START_TEST(spikes_keep_the_worst_of_the_latest_seconds)
{
    struct spikes spikes = {0};
    for (uint64_t second = 0; second < 200; second++) {
        spikes_add(&spikes, (struct spike){second, 1});
        spikes_add(&spikes, (struct spike){second, 1000 - second});
        spikes_add(&spikes, (struct spike){second, 2});
    }
    ck_assert_uint_eq(spikes.count, SPIKES_KEPT);
    ck_assert_uint_eq(spikes.kept[0].at_s, 40);
    ck_assert_uint_eq(spikes.kept[0].time_ms, 960);
    ck_assert_uint_eq(spikes.worst_ms, 1000);
}
END_TEST

START_TEST(a_monitor_gets_each_line_once_or_learns_of_the_loss)
{
    static char line[65536];
    struct monitor_feed feed = {0};
    struct prng prng;
    uint64_t position = FEED_FROM_NOW;
    unsigned long expected = 0, written = 0, losses = 0;
    prng_init(&prng, 1);
    monitor_feed_start(&feed, 1);
    for (int round = 0; round < 100; round++) {
        bool lost = false;
        const struct bytes lines = monitor_feed_read(&feed, &position, &lost);
        losses += lost;
        for (const char *at = lines.data, *end = at + lines.size; at < end; lost = false) {
            const unsigned long number = strtoul(at, NULL, 10);
            ck_assert(lost ? number > expected : number == expected);
            expected = number + 1;
            at = (const char *)memchr(at, '\n', (size_t)(end - at)) + 1;
        }
        for (uint64_t count = round % 25 == 1 ? 200 : prng_below(&prng, 9); count > 0; count--) {
            snprintf(line, sizeof(line), "%-*lu\n", (int)prng_below(&prng, 65000), written++);
            monitor_feed_add(&feed, bytes_of(line));
        }
        ck_assert_uint_le(buf_size(&feed.lines), FEED_BYTES_MAX);
    }
    ck_assert_uint_ge(losses, 4);
    bool lost = false;
    monitor_feed_stop(&feed);
    monitor_feed_start(&feed, 1);
    ck_assert_uint_eq(monitor_feed_read(&feed, &position, &lost).size, 0);
    ck_assert(lost);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("observe");
    TCase *tests = tcase_create("observe");
    tcase_add_test(tests, the_slow_log_is_bounded_and_its_ids_grow);
    tcase_add_test(tests, spikes_keep_the_worst_of_the_latest_seconds);
    tcase_add_test(tests, a_monitor_gets_each_line_once_or_learns_of_the_loss);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
