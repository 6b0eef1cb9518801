/* XNACK and XREADGROUP CLAIM. Replies are those of Redis 8.8. */
#include "node/commands/stream_read_options.h"
#include "tests/unit/commands/support/harness.h"

#include <check.h>
#include <stdio.h>

#define OF_S(count) "*1\r\n*2\r\n$1\r\ns\r\n*" #count "\r\n"
#define ENTRY(ms, idle, deliveries)                                                                \
    "*4\r\n$3\r\n" #ms "-0\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n:" #idle "\r\n:" #deliveries "\r\n"
#define RELEASED(ms, deliveries) "*4\r\n$3\r\n" #ms "-0\r\n$0\r\n\r\n:-1\r\n:" #deliveries "\r\n"

static struct harness h;

static void setup(void)
{
    harness_init(&h);
}

static void teardown(void)
{
    harness_deinit(&h);
}

#define RUN(...) (snprintf(request, sizeof(request), __VA_ARGS__), harness_run(&h, request))
static char request[128];

/* Entries 1-0 to `count`, of which the first `read` are pending in the group g. */
static void fill(unsigned count, unsigned read)
{
    for (unsigned i = 1; i <= count; i++) {
        RUN("XADD s %u f v", i);
    }
    RUN("XGROUP CREATE s g 0");
    RUN("XREADGROUP GROUP g c COUNT %u STREAMS s >", read);
}

static const struct object *stream_object(void)
{
    const struct bytes key = BYTES_LITERAL("s");
    return keyspace_find(store_keyspace(h.store, 0), key, key_hash(key));
}

START_TEST(each_mode_has_its_count)
{
    fill(5, 3);
    ck_assert_str_eq(RUN("XNACK s g SILENT IDS 2 1 9"), ":1\r\n");
    ck_assert_int_eq(strncmp(harness_effects(&h), "torc.release s g ", 17), 0);
    ck_assert_str_eq(RUN("XNACK s g FAIL IDS 2 2 4"), ":1\r\n");
    ck_assert_str_eq(RUN("XNACK s g FATAL IDS 1 3"), ":1\r\n");
    ck_assert_str_eq(RUN("XNACK s g FATAL IDS 2 4 9 FORCE RETRYCOUNT 7"), ":1\r\n");
    EXPECT(&h, "XNACK s g FAIL IDS 1 5", ":0\r\n");
    EXPECT(&h, "XPENDING s g IDLE 9999999999999999 - + 9",
           "*4\r\n" RELEASED(1, 0) RELEASED(2, 1) RELEASED(3, 9223372036854775807) RELEASED(4, 7));
    EXPECT(&h, "XPENDING s g", "*4\r\n:4\r\n$3\r\n1-0\r\n$3\r\n4-0\r\n*0\r\n");
    EXPECT_EFFECT(&h, "XACK s g 1 2 3 4", ":4\r\n", "XACK s g 1 2 3 4");
    ck_assert_ptr_null(strstr(RUN("XINFO STREAM s FULL"), "nacked-count"));
}
END_TEST

START_TEST(released_then_idle_then_new)
{
    fill(6, 5);
    RUN("XCLAIM s g c 0 3 IDLE 50 JUSTID");
    RUN("XNACK s g FAIL IDS 3 4 5 2");
    RUN("XDEL s 5");
    h.now_ms += 99;
    ck_assert_str_eq(RUN("XREADGROUP GROUP g d CLAIM 100 STREAMS s >"),
                     OF_S(4) ENTRY(4, 1700000000099, 1) ENTRY(2, 1700000000099, 1) ENTRY(3, 149, 1)
                         ENTRY(6, 0, 0));
    EXPECT(&h, "XREADGROUP GROUP g d CLAIM 100 STREAMS s >", "*-1\r\n");
    h.now_ms += 1;
    ck_assert_str_eq(RUN("XREADGROUP GROUP g d CLAIM 100 STREAMS s >"), OF_S(1) ENTRY(1, 100, 1));
}
END_TEST

START_TEST(a_waiter_learns_when_an_entry_is_due)
{
    struct buf word = {0};
    awaited_group_write(&word,
                        &(struct awaited_group){BYTES_LITERAL("g"), BYTES_LITERAL("c d"), 300});
    const struct awaited_group awaited = awaited_group_read(buf_bytes(&word));
    ck_assert(bytes_equal(awaited.consumer, BYTES_LITERAL("c d")));
    fill(3, 3);
    RUN("XCLAIM s g c 0 2 IDLE 50 JUSTID");
    RUN("XCLAIM s g c 0 3 IDLE 999 JUSTID");
    RUN("XDEL s 3");
    ck_assert_uint_eq(group_claimable_in_ms(stream_object(), &awaited, h.now_ms, 1000), 250);
    ck_assert_uint_eq(group_claimable_in_ms(stream_object(), &awaited, h.now_ms, 100), 100);
    ck_assert_uint_eq(group_claimable_in_ms(stream_object(), &awaited, h.now_ms + 249, 1), 1);
    ck_assert_uint_eq(group_claimable_in_ms(stream_object(), &awaited, h.now_ms + 250, 1), 0);
    RUN("XNACK s g FAIL IDS 1 1");
    ck_assert_uint_eq(group_claimable_in_ms(stream_object(), &awaited, h.now_ms, 1000), 0);
    buf_deinit(&word);
}
END_TEST

START_TEST(only_a_long_search_is_deferred)
{
    fill(5000, 5000);
    h.may_defer = true;
    EXPECT(&h, "XREADGROUP GROUP g d CLAIM 0 STREAMS s >", "");
    ck_assert_int_eq(h.call.outcome, CALL_TAKES_LONG);
    ck_assert_str_eq(RUN("XREADGROUP GROUP g d COUNT 1 CLAIM 0 STREAMS s >"),
                     OF_S(1) ENTRY(1, 0, 1));
}
END_TEST

START_TEST(deleted_entries_are_dropped)
{
    fill(7, 7);
    RUN("XCLAIM s g c 0 4 5 IDLE 100 JUSTID");
    RUN("XNACK s g FAIL IDS 2 2 6");
    RUN("XTRIM s MINID 2");
    RUN("XDEL s 2 4 6 7");
    ck_assert_ptr_nonnull(strstr(RUN("XREADGROUP GROUP g c COUNT 1 CLAIM 100 STREAMS s 0"), "1-0"));
    ck_assert_ptr_null(strstr(harness_effects(&h), "XACK"));
    ck_assert_str_eq(RUN("XREADGROUP GROUP g d CLAIM 100 STREAMS s >"), OF_S(1) ENTRY(5, 100, 1));
    ck_assert_ptr_nonnull(strstr(harness_effects(&h), "XACK s g 1-0 2-0 6-0 4-0 | torc.deliver"));
    ck_assert_ptr_nonnull(strstr(RUN("XPENDING s g"), "*4\r\n:3\r\n")); /* 7 is not idle yet */
    RUN("XACK s g 3 5");
    EXPECT_EFFECT(&h, "XREADGROUP GROUP g d CLAIM 100 STREAMS s >", "*-1\r\n", "XACK s g 7-0");
    EXPECT(&h, "XPENDING s g - + 9", R_EMPTY);
}
END_TEST

START_TEST(one_read_drops_a_limited_number)
{
    fill(151, 150);
    RUN("XTRIM s MAXLEN 1");
    ck_assert_str_eq(RUN("XREADGROUP GROUP g d COUNT 2 CLAIM 0 NOACK STREAMS s >"),
                     OF_S(1) "*4\r\n$5\r\n151-0\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n:0\r\n:0\r\n");
    ck_assert_ptr_nonnull(strstr(RUN("XPENDING s g"), "*4\r\n:148\r\n"));
    RUN("XREADGROUP GROUP g d CLAIM 0 STREAMS s >");
    ck_assert_ptr_nonnull(strstr(RUN("XPENDING s g"), "*4\r\n:48\r\n"));
    RUN("XREADGROUP GROUP g d CLAIM 0 STREAMS s >");
    EXPECT(&h, "XPENDING s g - + 9", R_EMPTY);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("stream_claim");
    TCase *tests = tcase_create("stream_claim");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 120);
    tcase_add_test(tests, each_mode_has_its_count);
    tcase_add_test(tests, released_then_idle_then_new);
    tcase_add_test(tests, a_waiter_learns_when_an_entry_is_due);
    tcase_add_test(tests, only_a_long_search_is_deferred);
    tcase_add_test(tests, deleted_entries_are_dropped);
    tcase_add_test(tests, one_read_drops_a_limited_number);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
