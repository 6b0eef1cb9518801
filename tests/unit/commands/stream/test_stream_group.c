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

/* Entries 1-0, 2-0 ... with a field f, whose value is the number. */
static void add(int first, int last)
{
    char request[64];
    for (int i = first; i <= last; i++) {
        snprintf(request, sizeof(request), "XADD s %d-0 f %d", i, i);
        harness_run(&h, request);
    }
}

#define ENTRY(id) "*2\r\n$3\r\n" id "-0\r\n*2\r\n$1\r\nf\r\n$1\r\n" id "\r\n"
#define OF_STREAM "*1\r\n*2\r\n$1\r\ns\r\n"
#define NO_GROUP "-NOGROUP No such key 's' or consumer group 'g'"

/* A delivery is told in bytes: what it comes to is what a replica shows. */
static void expect_same_at_replica(int line, const char *request)
{
    static struct harness replica;
    harness_init(&replica);
    harness_run(&replica, "XGROUP CREATE s g 0 MKSTREAM");
    for (int i = 1; i <= 5; i++) {
        char entry[64];
        snprintf(entry, sizeof(entry), "XADD s %d-0 f %d", i, i);
        harness_run(&replica, entry);
    }
    harness_run(&h, request);
    harness_apply(&replica, buf_bytes(&h.effects));
    char *ours = harness_content(&h);
    char *theirs = harness_content(&replica);
    ck_assert_msg(strcmp(ours, theirs) == 0, "line %d: %s---\n%s", line, ours, theirs);
    free(ours);
    free(theirs);
    harness_deinit(&replica);
}

START_TEST(groups)
{
    EXPECT(
        &h, "XGROUP CREATE s g $",
        "-ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want "
        "to use the MKSTREAM option to create an empty stream automatically.\r\n");
    EXPECT_EFFECT(&h, "XGROUP CREATE s g $ MKSTREAM", R_OK, "XGROUP CREATE s g 0-0 MKSTREAM");
    EXPECT(&h, "XGROUP CREATE s g 0", "-BUSYGROUP Consumer Group name already exists\r\n");
    EXPECT(&h, "XLEN s", ":0\r\n");
    add(1, 3);
    EXPECT_EFFECT(&h, "XGROUP CREATE s h $ ENTRIESREAD 3", R_OK,
                  "XGROUP CREATE s h 3-0 ENTRIESREAD 3");
    EXPECT_EFFECT(&h, "XGROUP SETID s g $", R_OK, "XGROUP SETID s g 3-0");
    EXPECT(&h, "XGROUP SETID s none 0",
           "-NOGROUP No such consumer group 'none' for key name 's'\r\n");
    EXPECT(&h, "XGROUP SETID s g 0 ENTRIESREAD -2",
           "-ERR value for ENTRIESREAD must be positive or -1\r\n");
    EXPECT(&h, "XGROUP CREATE s i x",
           "-ERR Invalid stream ID specified as stream command argument\r\n");
    EXPECT_EFFECT(&h, "XGROUP DESTROY s h", ":1\r\n", "XGROUP DESTROY s h");
    EXPECT(&h, "XGROUP DESTROY s h", ":0\r\n");
    EXPECT_EFFECT(&h, "SET t 1", R_OK, "SET t 1");
    EXPECT(&h, "XGROUP CREATE t g 0", R_WRONG);
    EXPECT(&h, "XGROUP CREATECONSUMER s none c",
           "-NOGROUP No such consumer group 'none' for key name 's'\r\n");
    ck_assert_str_eq(harness_run(&h, "XGROUP CREATECONSUMER s g c"), ":1\r\n");
    ck_assert_uint_gt(buf_size(&h.effects), 0);
    EXPECT(&h, "XGROUP CREATECONSUMER s g c", ":0\r\n");
    EXPECT_EFFECT(&h, "XGROUP DELCONSUMER s g c", ":0\r\n", "XGROUP DELCONSUMER s g c");
    EXPECT(&h, "XGROUP DELCONSUMER s g c", ":0\r\n");
}
END_TEST

START_TEST(reading)
{
    EXPECT(&h, "XREADGROUP GROUP g c STREAMS s >", NO_GROUP " in XREADGROUP with GROUP option\r\n");
    harness_run(&h, "XGROUP CREATE s g 0 MKSTREAM");
    EXPECT(&h, "XREADGROUP GROUP g c STREAMS s s >",
           "-ERR Unbalanced 'xreadgroup' list of streams: for each stream key an ID or '>' must be "
           "specified.\r\n");
    ck_assert_str_eq(harness_run(&h, "XREADGROUP GROUP g c STREAMS s >"), "*-1\r\n");
    ck_assert_uint_gt(buf_size(&h.effects), 0); /* there is a consumer now */
    EXPECT(&h, "XREADGROUP GROUP g c STREAMS s >", "*-1\r\n");
    add(1, 5);
    ck_assert_str_eq(harness_run(&h, "XREADGROUP GROUP g c COUNT 2 STREAMS s >"),
                     OF_STREAM "*2\r\n" ENTRY("1") ENTRY("2"));
    ck_assert_str_eq(harness_run(&h, "XREADGROUP GROUP g d COUNT 1 NOACK STREAMS s >"),
                     OF_STREAM "*1\r\n" ENTRY("3"));
    ck_assert_str_eq(harness_run(&h, "XREADGROUP GROUP g d STREAMS s s > >"),
                     OF_STREAM "*2\r\n" ENTRY("4") ENTRY("5"));
    EXPECT(&h, "XREADGROUP GROUP g d STREAMS s >", "*-1\r\n");
    harness_run(&h, "XDEL s 1-0");
    ck_assert_str_eq(harness_run(&h, "XREADGROUP GROUP g c STREAMS s 0"),
                     OF_STREAM "*2\r\n*2\r\n$3\r\n1-0\r\n*-1\r\n" ENTRY("2"));
    EXPECT(&h, "XREADGROUP GROUP g c STREAMS s 2-0", OF_STREAM "*0\r\n");
    EXPECT(
        &h, "XPENDING s g - + 9",
        "*4\r\n*4\r\n$3\r\n1-0\r\n$1\r\nc\r\n:0\r\n:1\r\n*4\r\n$3\r\n2-0\r\n$1\r\nc\r\n:0\r\n:2\r\n"
        "*4\r\n$3\r\n4-0\r\n$1\r\nd\r\n:0\r\n:1\r\n*4\r\n$3\r\n5-0\r\n$1\r\nd\r\n:0\r\n:1\r\n");
    h.protocol = 3;
    EXPECT(&h, "XREADGROUP GROUP g c STREAMS s 5-0", "%1\r\n$1\r\ns\r\n*0\r\n");
}
END_TEST

START_TEST(acknowledging)
{
    EXPECT(&h, "XACK s g 1-0", ":0\r\n");
    harness_run(&h, "XGROUP CREATE s g 0 MKSTREAM");
    add(1, 4);
    EXPECT(&h, "XACK s g 1-0", ":0\r\n");
    harness_run(&h, "XREADGROUP GROUP g c STREAMS s >");
    EXPECT(&h, "XACK s g 1-0 x", "-ERR Invalid stream ID specified as stream command argument\r\n");
    EXPECT_EFFECT(&h, "XACK s g 1-0 2 9-9 2-0", ":2\r\n", "XACK s g 1-0 2 9-9 2-0");
    EXPECT(&h, "XPENDING s g",
           "*4\r\n:2\r\n$3\r\n3-0\r\n$3\r\n4-0\r\n*1\r\n*2\r\n$1\r\nc\r\n$1\r\n2\r\n");
    EXPECT_EFFECT(&h, "XACK s g 3 4", ":2\r\n", "XACK s g 3 4");
    EXPECT(&h, "XPENDING s g", "*4\r\n:0\r\n$-1\r\n$-1\r\n*-1\r\n");
}
END_TEST

START_TEST(pending_for_long)
{
    harness_run(&h, "XGROUP CREATE s g 0 MKSTREAM");
    add(1, 3);
    harness_run(&h, "XREADGROUP GROUP g c COUNT 2 STREAMS s >");
    h.now_ms += 50;
    harness_run(&h, "XREADGROUP GROUP g d STREAMS s >");
    EXPECT(&h, "XPENDING s g IDLE 50 - + 1", "*1\r\n*4\r\n$3\r\n1-0\r\n$1\r\nc\r\n:50\r\n:1\r\n");
    EXPECT(&h, "XPENDING s g IDLE 51 - + 9", R_EMPTY);
    EXPECT(&h, "XPENDING s g - + 9 d", "*1\r\n*4\r\n$3\r\n3-0\r\n$1\r\nd\r\n:0\r\n:1\r\n");
    EXPECT(&h, "XPENDING s g (1-0 (3-0 9", "*1\r\n*4\r\n$3\r\n2-0\r\n$1\r\nc\r\n:50\r\n:1\r\n");
    EXPECT(&h, "XPENDING s g - + 9 nobody", R_EMPTY);
    EXPECT(&h, "XPENDING s g - + -1", R_EMPTY);
    EXPECT(&h, "XPENDING s g - +", R_SYNTAX);
    EXPECT(&h, "XPENDING s g IDLE 5 - +", R_SYNTAX);
}
END_TEST

START_TEST(claiming)
{
    EXPECT(&h, "XCLAIM s g c 0 1-0", NO_GROUP "\r\n");
    harness_run(&h, "XGROUP CREATE s g 0 MKSTREAM");
    add(1, 5);
    harness_run(&h, "XREADGROUP GROUP g c COUNT 3 STREAMS s >");
    h.now_ms += 100;
    ck_assert_str_eq(harness_run(&h, "XCLAIM s g d 100 1-0 4-0"), "*1\r\n" ENTRY("1"));
    ck_assert_str_eq(harness_run(&h, "XCLAIM s g d 100 1-0 2-0 JUSTID"), "*1\r\n$3\r\n2-0\r\n");
    ck_assert_str_eq(harness_run(&h, "XCLAIM s g d 0 5-0 FORCE RETRYCOUNT 7 IDLE 9 LASTID 5-0"),
                     "*1\r\n" ENTRY("5"));
    EXPECT(
        &h, "XPENDING s g - + 9",
        "*4\r\n*4\r\n$3\r\n1-0\r\n$1\r\nd\r\n:0\r\n:2\r\n*4\r\n$3\r\n2-0\r\n$1\r\nd\r\n:0\r\n:1\r\n"
        "*4\r\n$3\r\n3-0\r\n$1\r\nc\r\n:100\r\n:1\r\n*4\r\n$3\r\n5-0\r\n$1\r\nd\r\n:9\r\n:7\r\n");
    EXPECT(&h, "XREADGROUP GROUP g d STREAMS s >", "*-1\r\n"); /* LASTID has passed over 4-0 */
    harness_run(&h, "XDEL s 3-0");
    ck_assert_str_eq(harness_run(&h, "XCLAIM s g e 0 3-0 9-0 FORCE KEEPDELETED"),
                     "*1\r\n$3\r\n3-0\r\n");
    EXPECT(&h, "XPENDING s g - + 9 e", "*1\r\n*4\r\n$3\r\n3-0\r\n$1\r\ne\r\n:0\r\n:1\r\n");
    EXPECT_EFFECT(&h, "XCLAIM s g d 0 3-0", R_EMPTY, "XACK s g 3-0");
    EXPECT(&h, "XCLAIM s g d 0 1-0 FOO", "-ERR Unrecognized XCLAIM option 'FOO'\r\n");
    EXPECT(&h, "XCLAIM s g d x 1-0", "-ERR Invalid min-idle-time argument for XCLAIM\r\n");
}
END_TEST

START_TEST(claiming_what_is_left)
{
    harness_run(&h, "XGROUP CREATE s g 0 MKSTREAM");
    add(1, 5);
    harness_run(&h, "XREADGROUP GROUP g c STREAMS s >");
    harness_run(&h, "XDEL s 2-0");
    h.now_ms += 10;
    ck_assert_str_eq(harness_run(&h, "XAUTOCLAIM s g d 10 - COUNT 2"),
                     "*3\r\n$3\r\n3-0\r\n*1\r\n" ENTRY("1") "*1\r\n$3\r\n2-0\r\n");
    ck_assert_str_eq(harness_run(&h, "XAUTOCLAIM s g d 10 3-0 JUSTID"),
                     "*3\r\n$3\r\n0-0\r\n*3\r\n$3\r\n3-0\r\n$3\r\n4-0\r\n$3\r\n5-0\r\n*0\r\n");
    EXPECT(&h, "XAUTOCLAIM s g d 10 0", "*3\r\n$3\r\n0-0\r\n*0\r\n*0\r\n");
    EXPECT(&h, "XAUTOCLAIM s g d 10 0 COUNT 0", "-ERR COUNT must be > 0\r\n");
    EXPECT(&h, "XAUTOCLAIM s g d 10 0 FOO", R_SYNTAX);
}
END_TEST

START_TEST(replicas_follow)
{
    harness_run(&h, "XGROUP CREATE s g 0 MKSTREAM");
    add(1, 5);
    expect_same_at_replica(__LINE__, "XREADGROUP GROUP g c COUNT 3 STREAMS s >");
    expect_same_at_replica(__LINE__, "XGROUP DESTROY s g");
    harness_run(&h, "XGROUP CREATE s g 0");
    expect_same_at_replica(__LINE__, "XREADGROUP GROUP g c NOACK STREAMS s >");
}
END_TEST

START_TEST(describing)
{
    EXPECT(&h, "XINFO GROUPS s", "-ERR no such key\r\n");
    harness_run(&h, "XGROUP CREATE s g 0 MKSTREAM");
    add(1, 5);
    harness_run(&h, "XREADGROUP GROUP g c COUNT 3 STREAMS s >");
    harness_run(&h, "XGROUP CREATECONSUMER s g d");
    h.now_ms += 7;
    EXPECT(&h, "XINFO GROUPS s",
           "*1\r\n*12\r\n$4\r\nname\r\n$1\r\ng\r\n$9\r\nconsumers\r\n:2\r\n$7\r\npending\r\n:3\r\n"
           "$17\r\nlast-delivered-id\r\n$3\r\n3-0\r\n$12\r\nentries-read\r\n:3\r\n$3\r\nlag\r\n:"
           "2\r\n");
    EXPECT(&h, "XINFO CONSUMERS s g",
           "*2\r\n*8\r\n$4\r\nname\r\n$1\r\nc\r\n$7\r\npending\r\n:3\r\n$4\r\nidle\r\n:7\r\n"
           "$8\r\ninactive\r\n:7\r\n*8\r\n$4\r\nname\r\n$1\r\nd\r\n$7\r\npending\r\n:0\r\n"
           "$4\r\nidle\r\n:7\r\n$8\r\ninactive\r\n:-1\r\n");
    EXPECT(&h, "XINFO CONSUMERS s none",
           "-NOGROUP No such consumer group 'none' for key name 's'\r\n");
}
END_TEST

START_TEST(a_counter_that_wraps_becomes_unknown)
{
    add(1, 2);
    harness_run(&h, "XSETID s 2 ENTRIESADDED 9223372036854775807");
    harness_run(&h, "XGROUP CREATE s g 1 ENTRIESREAD 9223372036854775807");
    harness_run(&h, "XREADGROUP GROUP g c STREAMS s >");
    ck_assert_ptr_nonnull(strstr(harness_run(&h, "XINFO GROUPS s"), "entries-read\r\n$-1\r\n"));
    ck_assert_int_eq(*harness_run(&h, "DUMP s"), '$');
}
END_TEST

#define EXPECT_PROGRESS(read, lag)                                                                 \
    ck_assert_ptr_nonnull(strstr(harness_run(&h, "XINFO GROUPS s"),                                \
                                 "entries-read\r\n:" #read "\r\n$3\r\nlag\r\n:" #lag "\r\n"))

START_TEST(no_group_has_read_more_than_was_added)
{
    EXPECT_EFFECT(&h, "XGROUP CREATE t g $ ENTRIESREAD 9 MKSTREAM", R_OK,
                  "XGROUP CREATE t g 0-0 ENTRIESREAD 0 MKSTREAM");
    add(1, 1);
    EXPECT_EFFECT(&h, "XGROUP CREATE s g $ ENTRIESREAD 100", R_OK,
                  "XGROUP CREATE s g 1-0 ENTRIESREAD 1");
    EXPECT_PROGRESS(1, 0);
    add(2, 3);
    EXPECT_PROGRESS(1, 2);
    EXPECT_EFFECT(&h, "XGROUP SETID s g 2 ENTRIESREAD 100", R_OK,
                  "XGROUP SETID s g 2-0 ENTRIESREAD 3");
    harness_run(&h, "XREADGROUP GROUP g c STREAMS s >");
    add(4, 4);
    EXPECT_PROGRESS(3, 1);
    harness_run(&h, "XTRIM s MAXLEN 2");
    EXPECT_EFFECT(&h, "XSETID s 4 ENTRIESADDED 2", R_OK,
                  "XGROUP SETID s g 3-0 ENTRIESREAD 2 | XSETID s 4 ENTRIESADDED 2");
    add(5, 5);
    EXPECT_PROGRESS(2, 1);
}
END_TEST

/* The bytes of the reply to DUMP. The caller frees them. */
static struct buf dump_of_s(void)
{
    struct buf dump = {0};
    harness_run(&h, "DUMP s");
    buf_append(&dump, buf_head(&h.reply), buf_size(&h.reply));
    return dump;
}

START_TEST(a_stored_count_that_is_too_high_is_clamped_when_shown)
{
    add(1, 1);
    harness_run(&h, "XGROUP CREATE s g $ ENTRIESREAD 1");
    struct buf sound = dump_of_s();
    h.applying = true; /* an effect of release 0.8.0 */
    ck_assert_str_eq(harness_run(&h, "XGROUP SETID s g 1-0 ENTRIESREAD 100"), R_OK);
    h.applying = false;
    EXPECT_PROGRESS(1, 0);
    struct buf clamped = dump_of_s();
    ck_assert(bytes_equal(buf_bytes(&clamped), buf_bytes(&sound)));
    add(2, 2); /* the copy has stored the same count as its primary */
    EXPECT_PROGRESS(2, 0);
    buf_deinit(&clamped);
    buf_deinit(&sound);
}
END_TEST

START_TEST(the_count_of_added_entries_stops_at_the_largest_integer)
{
    add(1, 1);
    harness_run(&h, "XSETID s 1 ENTRIESADDED 9223372036854775807");
    add(2, 2);
    ck_assert_ptr_nonnull(
        strstr(harness_run(&h, "XINFO STREAM s"), "entries-added\r\n:9223372036854775807\r\n"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("stream_group");
    TCase *tests = tcase_create("stream_group");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, groups);
    tcase_add_test(tests, reading);
    tcase_add_test(tests, acknowledging);
    tcase_add_test(tests, pending_for_long);
    tcase_add_test(tests, claiming);
    tcase_add_test(tests, claiming_what_is_left);
    tcase_add_test(tests, replicas_follow);
    tcase_add_test(tests, describing);
    tcase_add_test(tests, a_counter_that_wraps_becomes_unknown);
    tcase_add_test(tests, no_group_has_read_more_than_was_added);
    tcase_add_test(tests, a_stored_count_that_is_too_high_is_clamped_when_shown);
    tcase_add_test(tests, the_count_of_added_entries_stops_at_the_largest_integer);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
