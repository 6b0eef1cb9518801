/* XDELEX, XACKDEL, and trims with DELREF and ACKED. Replies are those of Redis. */
#include "tests/unit/commands/support/harness.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>

static struct harness h;

static void setup(void)
{
    harness_init(&h);
}

static void teardown(void)
{
    harness_deinit(&h);
}

/* Entries 1-0 to `count`, of which the groups g and h have the first `read` pending. */
static void fill(struct harness *harness, int count, int read)
{
    char request[64];
    for (int i = 1; i <= count; i++) {
        snprintf(request, sizeof(request), "XADD s %d f v", i);
        harness_run(harness, request);
    }
    for (int group = 'g'; group <= 'h' && read > 0; group++) {
        snprintf(request, sizeof(request), "XGROUP CREATE s %c 0", group);
        harness_run(harness, request);
        snprintf(request, sizeof(request), "XREADGROUP GROUP %c c COUNT %d STREAMS s >", group,
                 read);
        harness_run(harness, request);
    }
}

static void acknowledge(struct harness *harness, int first, int last)
{
    char request[64];
    for (int i = 2 * first; i <= 2 * last + 1; i++) {
        snprintf(request, sizeof(request), "XACK s %c %d", 'g' + i % 2, i / 2);
        harness_run(harness, request);
    }
}

START_TEST(deleting)
{
    fill(&h, 5, 4);
    acknowledge(&h, 3, 3);
    EXPECT_EFFECT(&h, "XDELEX s IDS 3 1 1 9", "*3\r\n:1\r\n:-1\r\n:-1\r\n", "XDEL s 1-0");
    EXPECT_EFFECT(&h, "XDELEX s DELREF IDS 1 1", "*1\r\n:-1\r\n", "XACK s g 1-0 | XACK s h 1-0");
    EXPECT_EFFECT(&h, "XDELEX s IDS 5 1 2 3 5 9 ACKED", "*5\r\n:-1\r\n:2\r\n:1\r\n:2\r\n:-1\r\n",
                  "XDEL s 3-0");
    EXPECT_EFFECT(&h, "XACKDEL s g ACKED IDS 3 2 2 5", "*3\r\n:2\r\n:-1\r\n:-1\r\n",
                  "XACK s g 2-0");
    EXPECT_EFFECT(&h, "XACKDEL s h ACKED IDS 1 2", "*1\r\n:1\r\n", "XACK s h 2-0 | XDEL s 2-0");
    EXPECT_EFFECT(&h, "XACKDEL s h DELREF IDS 1 4", "*1\r\n:1\r\n",
                  "XACK s h 4-0 | XACK s g 4-0 | XDEL s 4-0");
    EXPECT(&h, "XDELEX s IDS 2 5 x",
           "-ERR Invalid stream ID specified as stream command argument\r\n");
    EXPECT(&h, "XACKDEL s none IDS 1 x", "*1\r\n:-1\r\n");
    EXPECT(&h, "XLEN s", ":1\r\n");
}
END_TEST

START_TEST(an_entry_that_is_gone_is_not_still_referenced)
{
    fill(&h, 2, 2);
    harness_run(&h, "XDEL s 1");
    EXPECT(&h, "XDELEX s ACKED IDS 3 1 2 9", "*3\r\n:-1\r\n:2\r\n:-1\r\n");
    EXPECT_EFFECT(&h, "XACKDEL s g ACKED IDS 2 1 2", "*2\r\n:1\r\n:2\r\n", "XACK s g 1-0 2-0");
    EXPECT_EFFECT(&h, "XACK s h 1", ":1\r\n", "XACK s h 1");
}
END_TEST

START_TEST(trimming)
{
    fill(&h, 8, 7);
    acknowledge(&h, 2, 3);
    acknowledge(&h, 5, 7);
    EXPECT_EFFECT(&h, "XTRIM s MAXLEN 5 ACKED", ":3\r\n",
                  "torc.xtrim s 2-0 3-0 | torc.xtrim s 5-0 5-0");
    EXPECT_EFFECT(&h, "XADD s ACKED MINID 7 9 f v", "$3\r\n9-0\r\n",
                  "XADD s 9-0 f v | torc.xtrim s 6-0 6-0");
    EXPECT_EFFECT(&h, "XTRIM s MAXLEN 0 ACKED", ":1\r\n", "torc.xtrim s 7-0 7-0");
    EXPECT(&h, "XTRIM s MAXLEN 0 ACKED", ":0\r\n");
    EXPECT_EFFECT(&h, "XDEL s 4", ":1\r\n", "XDEL s 4"); /* so it stays pending */
    EXPECT_EFFECT(&h, "XTRIM s MAXLEN 1 DELREF", ":2\r\n",
                  "XACK s g 1-0 | XACK s h 1-0 | torc.xtrim s 1-0 8-0");
}
END_TEST

START_TEST(only_the_limit_of_a_rough_trim_has_steps)
{
    fill(&h, 350, 0);
    EXPECT(&h, "XTRIM s MAXLEN ~ 0 LIMIT 99 ACKED", ":0\r\n");
    EXPECT_EFFECT(&h, "XTRIM s MAXLEN ~ 120 DELREF", ":230\r\n", "torc.xtrim s 1-0 230-0");
    EXPECT_EFFECT(&h, "XTRIM s MAXLEN ~ 100 ACKED", ":20\r\n", "torc.xtrim s 231-0 250-0");
}
END_TEST

static const struct {
    const char *request, *reply;
} long_trims[] = {{"XTRIM s MAXLEN 10 DELREF", ":8990\r\n"},
                  {"XTRIM s MAXLEN 10 ACKED", ":3000\r\n"},
                  {"XADD s ACKED MAXLEN 9000 9001 f v", "$6\r\n9001-0\r\n"}};

START_TEST(a_long_trim_is_deferred_and_replicas_follow)
{
    static struct harness replica;
    harness_init(&replica);
    fill(&h, 9000, 9000);
    fill(&replica, 9000, 9000);
    acknowledge(&h, 2001, 5000);
    acknowledge(&replica, 2001, 5000);
    h.may_defer = true;
    EXPECT(&h, long_trims[_i].request, "");
    ck_assert_int_eq(h.call.outcome, CALL_TAKES_LONG);
    h.may_defer = false;
    ck_assert_str_eq(harness_run(&h, long_trims[_i].request), long_trims[_i].reply);
    harness_apply(&replica, buf_bytes(&h.effects));
    char *ours = harness_content(&h);
    char *theirs = harness_content(&replica);
    ck_assert(strcmp(ours, theirs) == 0);
    ck_assert_mem_eq(harness_run(&h, "XPENDING s h"), _i == 0 ? "*4\r\n:10\r\n" : "*4\r\n:6000", 9);
    free(ours);
    free(theirs);
    harness_deinit(&replica);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("stream_references");
    TCase *tests = tcase_create("stream_references");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 120);
    tcase_add_test(tests, deleting);
    tcase_add_test(tests, an_entry_that_is_gone_is_not_still_referenced);
    tcase_add_test(tests, trimming);
    tcase_add_test(tests, only_the_limit_of_a_rough_trim_has_steps);
    tcase_add_loop_test(tests, a_long_trim_is_deferred_and_replicas_follow, 0, 3);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
