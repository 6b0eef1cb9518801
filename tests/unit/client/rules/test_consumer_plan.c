/* The commands of a consumer of streams, and what it makes of replies. */
#include "base/error.h"
#include "client/rules/consumer_plan.h"
#include "client/rules/limits.h"
#include "client/rules/reply.h"
#include "tests/unit/client/support/made.h"
#include "torc/torc.h"

#include <check.h>
#include <stdio.h>

static struct consumer_stream streams[2];
static struct consumer_plan plan;

static void set_up(void)
{
    streams[0] = (struct consumer_stream){.name = BYTES_LITERAL("{s}a")};
    streams[1] = (struct consumer_stream){.name = BYTES_LITERAL("{s}b")};
    plan = (struct consumer_plan){.group = BYTES_LITERAL("g"),
                                  .name = BYTES_LITERAL("me"),
                                  .start = BYTES_LITERAL("$"),
                                  .idle_ms = 1000,
                                  .batch = 7,
                                  .streams = streams,
                                  .count = 2};
    consumer_plan_init(&plan);
}

/* The next command is this one. */
static void expect(uint64_t now_ms, const char *command)
{
    char said[512] = "";
    struct consumer_texts texts;
    struct arguments argv = {0};
    consumer_plan_choose(&plan, now_ms);
    ck_assert_int_eq(consumer_plan_command(&plan, now_ms, &texts, &argv), TORC_OK);
    for (size_t i = 0; i < argv.count; i++) {
        const size_t size = strlen(said);
        (void)snprintf(said + size, sizeof(said) - size, "%s%.*s", i == 0 ? "" : " ",
                       (int)argv.items[i].size, argv.items[i].data);
    }
    ck_assert_str_eq(said, command);
    arguments_deinit(&argv);
}

static void answer(const char *text, uint64_t now_ms)
{
    redisReply *reply = made_reply(text);
    if (consumer_plan_accepts(&plan, reply)) {
        consumer_plan_succeeded(&plan, reply, now_ms);
    } else {
        consumer_plan_failed(&plan, reply);
    }
    torc_reply_free(reply);
}

#define NOTHING_CLAIMED "*3\r\n$3\r\n0-0\r\n*0\r\n*0\r\n"
#define ENTRY(id) "*2\r\n$3\r\n" id "\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n"
#define OF(stream, count, entries) "*2\r\n$4\r\n" stream "\r\n*" count "\r\n" entries
#define NO_ENTRIES "*2\r\n" OF("{s}a", "0", "") OF("{s}b", "0", "")
#define READ(options, ids) "XREADGROUP GROUP g me COUNT 7 " options "STREAMS {s}a {s}b " ids

/* Until it reads new entries, at the time 100. */
static void begin(void)
{
    expect(100, "XGROUP CREATE {s}a g $ MKSTREAM");
    answer("+OK\r\n", 100);
    expect(100, "XGROUP CREATE {s}b g $ MKSTREAM");
    answer("-BUSYGROUP Consumer Group name already exists\r\n", 100);
    expect(100, "XAUTOCLAIM {s}a g me 1000 0-0 COUNT 7");
    answer(NOTHING_CLAIMED, 100);
    expect(100, "XAUTOCLAIM {s}b g me 1000 0-0 COUNT 7");
    answer(NOTHING_CLAIMED, 100);
    expect(100, READ("", "0-0 0-0"));
    answer(NO_ENTRIES, 100);
}

START_TEST(it_reads_what_is_new)
{
    begin();
    expect(100, READ("BLOCK 501 ", "> >"));
    answer("*1\r\n" OF("{s}b", "2", ENTRY("1-1") ENTRY("2-1")), 100);
    ck_assert_str_eq(streams[0].last, "0-0");
    ck_assert_str_eq(streams[1].last, "2-1");
    expect(500, READ("BLOCK 101 ", "> >"));
    answer("*-1\r\n", 601);
    expect(601, "XAUTOCLAIM {s}a g me 1000 0-0 COUNT 7");
}
END_TEST

START_TEST(it_claims_in_pieces)
{
    begin();
    expect(1000, "XAUTOCLAIM {s}a g me 1000 0-0 COUNT 7");
    answer("*3\r\n$3\r\n5-0\r\n*1\r\n" ENTRY("4-0") "*0\r\n", 1000);
    expect(1000, "XAUTOCLAIM {s}a g me 1000 5-0 COUNT 7");
    answer(NOTHING_CLAIMED, 1000);
    expect(1000, "XAUTOCLAIM {s}b g me 1000 0-0 COUNT 7");
    answer("*2\r\n$3\r\n0-0\r\n*1\r\n*-1\r\n", 1000); /* as Redis 6.2 */
    expect(1000, READ("BLOCK 501 ", "> >"));
}
END_TEST

START_TEST(after_a_failure_it_asks_for_what_it_has_missed)
{
    begin();
    expect(100, READ("BLOCK 501 ", "> >"));
    answer("*1\r\n" OF("{s}a", "1", ENTRY("3-1")), 100);
    consumer_plan_failed(&plan, NULL);
    expect(100, READ("", "3-1 0-0"));
    answer("*2\r\n" OF("{s}a", "1", ENTRY("4-1")) OF("{s}b", "0", ""), 100);
    ck_assert_uint_eq(plan.failures, 0);
    expect(100, READ("", "4-1 0-0"));
    answer(NO_ENTRIES, 100);
    expect(100, READ("BLOCK 501 ", "> >"));
}
END_TEST

START_TEST(a_lost_group_is_created_again)
{
    static const char *const errors[] = {"-NOGROUP No such key\r\n",
                                         "-UNBLOCKED the stream key no longer exists\r\n"};
    begin();
    expect(100, READ("BLOCK 501 ", "> >"));
    answer("*1\r\n" OF("{s}a", "1", ENTRY("3-1")), 100);
    expect(100, READ("BLOCK 501 ", "> >"));
    answer(errors[_i], 100);
    expect(100, "XGROUP CREATE {s}a g $ MKSTREAM");
    answer("+OK\r\n", 100);
    ck_assert_uint_eq(plan.failures, 1);
    expect(100, "XGROUP CREATE {s}b g $ MKSTREAM");
    answer("+OK\r\n", 100);
    expect(100, READ("", "0-0 0-0"));
}
END_TEST

START_TEST(other_replies_are_failures)
{
    static const char *const replies[] = {
        "+OK\r\n",
        ":1\r\n",
        "-ERR no\r\n",
        "*1\r\n:1\r\n",
        "*1\r\n*2\r\n$4\r\n{s}a\r\n:1\r\n",
        "*1\r\n" OF("{s}a", "1", ":1\r\n"),
        "*1\r\n" OF("{s}a", "1", "*2\r\n$0\r\n\r\n*0\r\n"),
        "*1\r\n" OF("{s}a", "1", "*2\r\n$3\r\n1-1\r\n*1\r\n$1\r\nf\r\n"),
        "*1\r\n" OF("{s}a", "1", "*2\r\n$3\r\n1-1\r\n*2\r\n$1\r\nf\r\n:1\r\n"),
        "*1\r\n" OF("{s}a", "1",
                    "*2\r\n$42\r\n123456789012345678901234567890123456789012\r\n*0\r\n"),
    };
    begin();
    expect(100, READ("BLOCK 501 ", "> >"));
    for (size_t i = 0; i < sizeof(replies) / sizeof(replies[0]); i++) {
        redisReply *reply = made_reply(replies[i]);
        ck_assert_msg(!consumer_plan_accepts(&plan, reply), "%s", replies[i]);
        torc_reply_free(reply);
    }
    expect(601, "XAUTOCLAIM {s}a g me 1000 0-0 COUNT 7");
    redisReply *reply = made_reply("*1\r\n$3\r\n0-0\r\n");
    ck_assert(!consumer_plan_accepts(&plan, reply));
    torc_reply_free(reply);
}
END_TEST

START_TEST(commands_go_to_the_slot_of_their_streams)
{
    begin();
    consumer_plan_choose(&plan, 100);
    ck_assert_uint_eq(consumer_plan_slot(&plan), streams[0].slot);
    streams[1].name = BYTES_LITERAL("other");
    consumer_plan_init(&plan);
    ck_assert_uint_ne(streams[0].slot, streams[1].slot);
    streams[0].missing = false;
    consumer_plan_choose(&plan, 100);
    ck_assert_uint_eq(consumer_plan_slot(&plan), streams[1].slot);
    streams[1].missing = false;
    consumer_plan_choose(&plan, 100);
    ck_assert_uint_eq(consumer_plan_slot(&plan), REQUEST_NO_SLOT);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("consumer plan");
    tcase_add_checked_fixture(tests, set_up, NULL);
    tcase_add_test(tests, it_reads_what_is_new);
    tcase_add_test(tests, it_claims_in_pieces);
    tcase_add_test(tests, after_a_failure_it_asks_for_what_it_has_missed);
    tcase_add_loop_test(tests, a_lost_group_is_created_again, 0, 2);
    tcase_add_test(tests, other_replies_are_failures);
    tcase_add_test(tests, commands_go_to_the_slot_of_their_streams);
    Suite *suite = suite_create("client/consumer_plan");
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
