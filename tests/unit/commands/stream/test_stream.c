#include "tests/unit/commands/support/harness.h"

#include <check.h>
#include <stdio.h>

static struct harness h;

static void setup(void)
{
    harness_init(&h);
}

static void teardown(void)
{
    harness_deinit(&h);
}

#define ID(size, text) "$" #size "\r\n" text "\r\n"
#define TOP_ITEM                                                                                   \
    "-ERR The ID specified in XADD is equal or smaller than the target stream top item\r\n"

START_TEST(ids_are_chosen_once)
{
    h.now_ms = 5000;
    EXPECT_EFFECT(&h, "XADD s * f v", ID(6, "5000-0"), "XADD s 5000-0 f v");
    EXPECT_EFFECT(&h, "XADD s * f v", ID(6, "5000-1"), "XADD s 5000-1 f v");
    EXPECT_EFFECT(&h, "XADD s 6000-* f v", ID(6, "6000-0"), "XADD s 6000-0 f v");
    /* Also when the clock is behind. */
    EXPECT_EFFECT(&h, "XADD s * f v", ID(6, "6000-1"), "XADD s 6000-1 f v");
    EXPECT_EFFECT(&h, "XADD s 0-1 f v", TOP_ITEM, "");
    EXPECT_EFFECT(&h, "XADD t 0-* f v", ID(3, "0-1"), "XADD t 0-1 f v");
    EXPECT_EFFECT(&h, "XADD u NOMKSTREAM * f v", "$-1\r\n", "");
}
END_TEST

START_TEST(the_last_id_of_all)
{
    EXPECT_EFFECT(&h, "XADD s 7-18446744073709551615 f v", ID(22, "7-18446744073709551615"),
                  "XADD s 7-18446744073709551615 f v");
    EXPECT_EFFECT(&h, "XADD s 7-* f v", TOP_ITEM, "");
    h.now_ms = 5;
    EXPECT_EFFECT(&h, "XADD s * f v", ID(3, "8-0"), "XADD s 8-0 f v");
    harness_run(&h, "XADD s 18446744073709551615-18446744073709551615 f v");
    EXPECT_EFFECT(
        &h, "XADD s * f v",
        "-ERR The stream has exhausted the last possible ID, unable to add more items\r\n", "");
}
END_TEST

/* Whatever a replica holds of the stream, it has the same entries afterwards. */
START_TEST(trims_are_told_by_id)
{
    for (int i = 1; i <= 5; i++) {
        char request[32];
        snprintf(request, sizeof(request), "XADD s %d f v", i);
        harness_run(&h, request);
    }
    EXPECT_EFFECT(&h, "XADD s MAXLEN 4 6 f v", ID(3, "6-0"), "XADD s MINID = 3-0 6-0 f v");
    EXPECT_EFFECT(&h, "XADD s MAXLEN 9 7 f v", ID(3, "7-0"), "XADD s 7-0 f v");
    EXPECT_EFFECT(&h, "XTRIM s MAXLEN 2", ":3\r\n", "XTRIM s MINID = 6-0");
    EXPECT_EFFECT(&h, "XTRIM s MAXLEN 2", ":0\r\n", "");
    EXPECT_EFFECT(&h, "XTRIM s MAXLEN ~ 1", ":0\r\n", "");
    EXPECT_EFFECT(&h, "XADD s MAXLEN 0 9 f v", ID(3, "9-0"), "XADD s MAXLEN = 0 9-0 f v");
    EXPECT_EFFECT(&h, "XLEN s", ":0\r\n", "");
    EXPECT_EFFECT(&h, "EXISTS s", ":1\r\n", "");
}
END_TEST

START_TEST(what_a_stream_remembers)
{
    harness_run(&h, "XADD s 5-1 f v");
    harness_run(&h, "XADD s 5-2 f v");
    EXPECT_EFFECT(&h, "XDEL s 5-2 9", ":1\r\n", "XDEL s 5-2 9");
    EXPECT_EFFECT(&h, "XDEL s 5-2", ":0\r\n", "");
    EXPECT_EFFECT(
        &h, "XSETID s 5-1",
        "-ERR The ID specified in XSETID is smaller than current max_deleted_entry_id\r\n", "");
    EXPECT_EFFECT(&h, "XSETID s 8 ENTRIESADDED 9", "+OK\r\n", "XSETID s 8 ENTRIESADDED 9");
    EXPECT_EFFECT(&h, "XADD s 7 f v", TOP_ITEM, "");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("commands/stream");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, ids_are_chosen_once);
    tcase_add_test(tests, the_last_id_of_all);
    tcase_add_test(tests, trims_are_told_by_id);
    tcase_add_test(tests, what_a_stream_remembers);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
