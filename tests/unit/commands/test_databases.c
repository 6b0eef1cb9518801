/* Keys that go from one database to another, and commands on a whole database. */
#include "tests/unit/commands/support/harness.h"

#include "node/store/keys/databases.h"

#include <check.h>

static struct harness h;

static void setup(void)
{
    harness_init(&h);
}

static void teardown(void)
{
    harness_deinit(&h);
}

START_TEST(effects_say_in_which_database)
{
    EXPECT_EFFECT(&h, "SET a 0", R_OK, "SET a 0");
    h.database = 3;
    EXPECT(&h, "GET a", R_NULL);
    EXPECT_EFFECT(&h, "SET a 3", R_OK, "SELECT 3 | SET a 3");
    h.database = 0;
    EXPECT(&h, "GET a", "$1\r\n0\r\n");
}
END_TEST

START_TEST(moving)
{
    EXPECT_EFFECT(&h, "SET a 1 PX 100", R_OK, "SET a 1 PXAT 1700000000100");
    EXPECT(&h, "MOVE b 1", ":0\r\n");
    EXPECT_EFFECT(&h, "MOVE a 1", ":1\r\n", "MOVE a 1");
    EXPECT(&h, "EXISTS a", ":0\r\n");
    EXPECT_EFFECT(&h, "SET a 2", R_OK, "SET a 2");
    EXPECT(&h, "MOVE a 1", ":0\r\n"); /* it is there */
    h.database = 1;
    EXPECT(&h, "GET a", "$1\r\n1\r\n");
    EXPECT(&h, "PTTL a", ":100\r\n");
    EXPECT_EFFECT(&h, "MOVE a 2", ":1\r\n", "SELECT 1 | MOVE a 2");
}
END_TEST

START_TEST(what_has_expired_is_in_nobodys_way)
{
    h.database = 1;
    EXPECT_EFFECT(&h, "SET a 1 PX 1", R_OK, "SELECT 1 | SET a 1 PXAT 1700000000001");
    EXPECT_EFFECT(&h, "SET b 1 PX 1", R_OK, "SELECT 1 | SET b 1 PXAT 1700000000001");
    h.database = 0;
    h.now_ms += 1;
    EXPECT_EFFECT(&h, "MSET a 0 b 0", R_OK, "MSET a 0 b 0");
    EXPECT_EFFECT(&h, "MOVE a 1", ":1\r\n", "SELECT 1 | DEL a | MOVE a 1");
    EXPECT_EFFECT(&h, "COPY b b DB 1", ":1\r\n", "SELECT 1 | DEL b | COPY b b DB 1");
}
END_TEST

START_TEST(copying)
{
    EXPECT_EFFECT(&h, "RPUSH a 1 2", ":2\r\n", "RPUSH a 1 2");
    EXPECT_EFFECT(&h, "COPY a a DB 1", ":1\r\n", "COPY a a DB 1");
    EXPECT(&h, "COPY a a DB 1", ":0\r\n");
    EXPECT_EFFECT(&h, "RPUSH a 3", ":3\r\n", "RPUSH a 3");
    EXPECT_EFFECT(&h, "COPY a a DB 1 REPLACE", ":1\r\n", "COPY a a DB 1 REPLACE");
    EXPECT_EFFECT(&h, "COPY a b DB 0", ":1\r\n", "COPY a b DB 0");
    EXPECT_EFFECT(&h, "DEL a", ":1\r\n", "DEL a");
    h.database = 1;
    EXPECT(&h, "LLEN a", ":3\r\n");
    EXPECT(&h, "LLEN b", ":0\r\n");
}
END_TEST

START_TEST(refusals)
{
    static const char same[] = "-ERR source and destination objects are the same\r\n";
    EXPECT_EFFECT(&h, "SET a 1", R_OK, "SET a 1");
    EXPECT(&h, "MOVE a x", R_NOT_INTEGER);
    EXPECT(&h, "MOVE a 16", "-ERR DB index is out of range\r\n");
    EXPECT(&h, "MOVE a -1", "-ERR DB index is out of range\r\n");
    EXPECT(&h, "MOVE a 2147483648",
           "-ERR value is out of range, value must between -2147483648 and 2147483647\r\n");
    EXPECT(&h, "MOVE a 0", same);
    EXPECT(&h, "COPY a a DB 0", same);
    h.session->access = ACCESS_DIRECT;
    EXPECT(&h, "MOVE a 1", "-ERR MOVE is not allowed in cluster mode\r\n");
    EXPECT(&h, "MOVE a x", "-ERR MOVE is not allowed in cluster mode\r\n");
}
END_TEST

START_TEST(a_database_is_counted_listed_and_flushed_alone)
{
    EXPECT_EFFECT(&h, "MSET a 1 b 1", R_OK, "MSET a 1 b 1");
    h.database = 2;
    EXPECT_EFFECT(&h, "SET c 1", R_OK, "SELECT 2 | SET c 1");
    EXPECT(&h, "DBSIZE", ":1\r\n");
    EXPECT(&h, "KEYS *", "*1\r\n$1\r\nc\r\n");
    EXPECT(&h, "SCAN 0", "*2\r\n$1\r\n0\r\n*1\r\n$1\r\nc\r\n");
    EXPECT(&h, "RANDOMKEY", "$1\r\nc\r\n");
    EXPECT_EFFECT(&h, "FLUSHDB", R_OK, "SELECT 2 | torc.flushslot 0");
    EXPECT(&h, "DBSIZE", ":0\r\n");
    EXPECT(&h, "RANDOMKEY", R_NULL);
    h.database = 9;
    EXPECT(&h, "KEYS *", R_EMPTY);
    EXPECT_EFFECT(&h, "SET c 1", R_OK, "SELECT 9 | SET c 1");
    h.database = 0;
    EXPECT(&h, "DBSIZE", ":2\r\n");
    EXPECT_EFFECT(&h, "FLUSHALL", R_OK, "torc.flushslot 0 | SELECT 9 | torc.flushslot 0");
    ck_assert_uint_eq(databases_count(slot_keys(&h.slots[0])), 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("commands/databases");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, effects_say_in_which_database);
    tcase_add_test(tests, moving);
    tcase_add_test(tests, what_has_expired_is_in_nobodys_way);
    tcase_add_test(tests, copying);
    tcase_add_test(tests, refusals);
    tcase_add_test(tests, a_database_is_counted_listed_and_flushed_alone);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
