/* XADD IDMP and IDMPAUTO, XCFGSET and XIDMPRECORD. Replies are those of Redis 8.8. */
#include "node/store/types/stream/stream_producers.h"
#include "tests/unit/commands/support/harness.h"
#include "tests/unit/store/shortcuts.h"

#include <check.h>
#include <stdio.h>

#define ID(seq) "1700000000000-" #seq
#define R_ID(seq) "$15\r\n" ID(seq) "\r\n"

static struct harness h;
static struct keyspace *keys;

static void setup(void)
{
    harness_init(&h);
    keys = store_keyspace(h.store, 0);
}

static void teardown(void)
{
    harness_deinit(&h);
}

#define RUN(...) (snprintf(request, sizeof(request), __VA_ARGS__), harness_run(&h, request))
static char request[128];

static const struct object *find(const char *key)
{
    return keyspace_find(keys, bytes_of(key), key_hash(bytes_of(key)));
}

START_TEST(a_retry_adds_nothing)
{
    EXPECT_EFFECT(&h, "XADD s IDMP p a * f v", R_ID(0),
                  "XADD s " ID(0) " f v | torc.remember s p a " ID(0) " 100 100");
    EXPECT_EFFECT(&h, "XADD s MAXLEN 0 IDMP p a * f w", R_ID(0), "torc.duplicate s");
    EXPECT_EFFECT(&h, "XDEL s " ID(0), ":1\r\n", "XDEL s " ID(0));
    EXPECT_EFFECT(&h, "XADD s IDMP p a * f v", R_ID(0), "torc.duplicate s");
    ck_assert_str_eq(RUN("XADD s IDMP q a * f v"), R_ID(1));
    ck_assert_str_eq(RUN("XADD s IDMPAUTO p * f v g w"), R_ID(2));
    ck_assert_str_eq(RUN("XADD s IDMPAUTO p * g w f v"), R_ID(2));
    ck_assert_str_eq(RUN("XADD s IDMPAUTO p * fv \"\" g w"), R_ID(3));
    EXPECT(&h, "XADD s IDMP p b 5-* f v",
           "-ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs\r\n");
}
END_TEST

START_TEST(the_iid_of_a_content_is_that_in_the_dumps_of_redis)
{
    const struct bytes pairs[] = {BYTES_LITERAL("f"), BYTES_LITERAL("v"), BYTES_LITERAL("g"),
                                  BYTES_LITERAL("w")};
    char iid[CONTENT_IID_SIZE];
    iid_of_content(pairs, 2, iid);
    ck_assert_mem_eq(iid, "\x84\x5d\x09\x93\x5a\xdc\xe8\xc4\x9c\x7b\x23\x95\x50\xde\x2b\xcd",
                     CONTENT_IID_SIZE);
}
END_TEST

START_TEST(a_replayed_command_does_what_the_source_did)
{
    EXPECT(&h, "XADD s REPLAYIDMP p a * f v", R_NULL);
    EXPECT_EFFECT(&h, "XADD s REPLAYIDMP p a " ID(5) " f v", R_ID(5),
                  "XADD s " ID(5) " f v | torc.remember s p a " ID(5) " 100 100");
    EXPECT_EFFECT(&h, "XADD s REPLAYIDMP p b * f v", R_NULL, "torc.duplicate s");
    ck_assert_str_eq(RUN("XADD s REPLAYIDMP p a " ID(6) " f v"), R_ID(6));
    ck_assert_str_eq(RUN("XADD s IDMP p a * f v"), R_ID(6));
}
END_TEST

START_TEST(limits_bound_what_is_remembered)
{
    store_set_producer_limits(h.store, (struct producer_limits){.duration_s = 7, .count_max = 9});
    RUN("XADD s 1 f v");
    ck_assert_ptr_null(strstr(RUN("XINFO STREAM s"), "idmp"));
    EXPECT_EFFECT(&h, "XCFGSET s IDMP-MAXSIZE 2", R_OK, "XCFGSET s IDMP-DURATION 7 IDMP-MAXSIZE 2");
    for (int iid = 'a'; iid <= 'c'; iid++) {
        RUN("XADD s IDMP p %c * f v", iid);
    }
    EXPECT(&h, "XCFGSET s IDMP-MAXSIZE 2", R_OK);
    ck_assert_str_eq(RUN("XADD s IDMP p b * f v"), R_ID(1));
    ck_assert_str_eq(RUN("XADD s IDMP p a * f v"), R_ID(3));
    h.now_ms += 6999;
    EXPECT(&h, "XLEN s", ":5\r\n");
    ck_assert_uint_le(keyspace_next_expiry_ms(keys), HARNESS_NOW_MS + 7000);
    ck_assert_uint_ne(keyspace_next_expiry_ms(keys), 0);
    h.now_ms += 1;
    EXPECT_EFFECT(&h, "XLEN s", ":5\r\n", "torc.forget s " ID(3));
    ck_assert_ptr_nonnull(strstr(RUN("XINFO STREAM s"), "pids-tracked\r\n:0\r\n"));
    ck_assert_uint_eq(object_next_field_expiry_ms(find("s")), 0);
}
END_TEST

static void add_messages(unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        RUN("XADD s IDMP p%u %u * f v", i % 37, i);
    }
}

START_TEST(changes_are_undone_and_accounted_for)
{
    RUN("XADD s 1 f v");
    RUN("DEL s");
    const size_t empty = keyspace_memory(keys);
    add_messages(3000);
    const uint64_t digest = object_digest(find("s"), 0);
    ck_assert_uint_gt(keyspace_memory(keys), empty + 3000 * 80);
    ck_assert_int_eq(keyspace_journal_begin(keys), 0);
    add_messages(4500);
    RUN("XADD s REPLAYIDMP p0 4440 " ID(9999) " f v");
    h.now_ms += 100000;
    RUN("XLEN s");
    RUN("XCFGSET s IDMP-DURATION 5");
    add_messages(10);
    keyspace_journal_undo(keys);
    ck_assert_uint_eq(object_digest(find("s"), 0), digest);
    RUN("DEL s");
    ck_assert_uint_eq(keyspace_memory(keys), empty);
}
END_TEST

START_TEST(copies_and_dumps_have_all_messages)
{
    add_messages(1000);
    RUN("XGROUP CREATE s g 0");
    for (unsigned i = 0; i < 200; i++) {
        RUN("XNACK s g FAIL IDS 1 1700000000000-%u FORCE", i * 7 % 200);
    }
    RUN("COPY s copy");
    const char *reply = RUN("DUMP s");
    const char *begin = strchr(reply, '\n') + 1;
    struct buf dump = {0};
    buf_append(&dump, begin, buf_size(&h.reply) - 3 - (size_t)(begin - reply));
    const struct bytes argv[] = {BYTES_LITERAL("RESTORE"), BYTES_LITERAL("restored"),
                                 BYTES_LITERAL("0"), buf_bytes(&dump)};
    ck_assert_str_eq(harness_run_arguments(&h, 4, argv), R_OK);
    buf_deinit(&dump);
    RUN("RENAME s gone");
    const uint64_t digest = object_digest(find("gone"), 0);
    RUN("RENAME copy gone");
    ck_assert_uint_eq(object_digest(find("gone"), 0), digest);
    RUN("RENAME restored gone");
    ck_assert_uint_eq(object_digest(find("gone"), 0), digest);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("stream_idempotence");
    TCase *tests = tcase_create("stream_idempotence");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 120);
    tcase_add_test(tests, a_retry_adds_nothing);
    tcase_add_test(tests, the_iid_of_a_content_is_that_in_the_dumps_of_redis);
    tcase_add_test(tests, a_replayed_command_does_what_the_source_did);
    tcase_add_test(tests, limits_bound_what_is_remembered);
    tcase_add_test(tests, changes_are_undone_and_accounted_for);
    tcase_add_test(tests, copies_and_dumps_have_all_messages);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
