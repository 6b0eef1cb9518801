/* What the rows say about a write's use of the time, before its handler runs. */
#include "node/commands/command_ttl.h"

#include "tests/unit/commands/support/harness.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#define WORDS_MAX 16

static struct harness harness;

static void setup(void)
{
    harness_init(&harness);
}

static void teardown(void)
{
    harness_deinit(&harness);
}

static uint64_t ttl_of_arguments(const struct bytes *argv, size_t argc)
{
    const struct command *command = command_find(harness.commands, argv[0]);
    ck_assert(command != NULL && command_arity_ok(command, argc));
    return command_ttl_ms(command, argv, argc);
}

/* Commas separate the arguments, because the options of an item contain blanks. */
static uint64_t ttl_of(const char *request)
{
    struct bytes argv[WORDS_MAX] = {{0}};
    size_t argc = 0;
    for (const char *at = request; *at != '\0'; at += strspn(at, ",")) {
        argv[argc] = (struct bytes){at, strcspn(at, ",")};
        at += argv[argc++].size;
    }
    return ttl_of_arguments(argv, argc);
}

static const struct {
    const char *request;
    uint64_t ttl_ms;
} examples[] = {
    {"SET,k,v", TTL_NONE},
    {"SET,ex,px,GET", TTL_NONE},
    {"SET,k,v,NX,KEEPTTL", TTL_NONE},
    {"SET,k,v,eX,7", 7000},
    {"SET,k,v,NX,GET,PX,7", 7},
    {"SET,k,v,EX,100,EX,1", 1000},
    {"SET,k,v,EXAT,4000000000", TTL_UNKNOWN},
    {"SET,k,v,IFEQ,ex,PXAT,4000000000000", TTL_UNKNOWN},
    {"SET,k,v,EX,0", TTL_UNKNOWN},
    {"SET,k,v,EX,soon", TTL_UNKNOWN},
    {"SET,k,v,EX,9223372036854775807", TTL_UNKNOWN},
    {"SETEX,k,7,9", 7000},
    {"PSETEX,k,7,9", 7},
    {"MSETEX,1,ex,px,EX,7", 7000},
    {"MSETEX,1,k,v,PXAT,4000000000000", TTL_UNKNOWN},
    {"GETEX,k,PERSIST", TTL_NONE},
    {"GETEX,k,PX,7", 7},
    {"GETEX,k,EXAT,4000000000", TTL_UNKNOWN},
    {"INCREX,k,BYINT,9,EX,7,ENX", 7000},
    {"EXPIRE,k,7,GT", 7000},
    {"EXPIRE,k,-7", TTL_UNKNOWN},
    {"PEXPIRE,k,7", 7},
    {"EXPIREAT,k,4000000000", TTL_UNKNOWN},
    {"PEXPIREAT,k,4000000000000", TTL_UNKNOWN},
    {"PERSIST,k", TTL_NONE},
    {"TORC.LOCK,k,9,7", 7},
    {"HEXPIRE,k,7,NX,FIELDS,1,f", 7000},
    {"HPEXPIRE,k,7,FIELDS,1,f", 7},
    {"HEXPIREAT,k,4000000000,FIELDS,1,f", TTL_UNKNOWN},
    {"HGETEX,k,EX,7,FIELDS,1,f", 7000},
    {"HSETEX,k,FIELDS,1,f,v,PX,7", 7},
    {"HSETEX,k,PX,7,FIELDS,1,ex,100", 7},
    {"HSETEX,k,FIELDS,1,f,v,EXAT,4000000000", TTL_UNKNOWN},
    {"ITEM.SET,k,T7", TTL_NONE},
    {"ITEM.SET,k,v,F9 T0", TTL_NONE},
    {"ITEM.SET,k,v,F9 T7", 7000},
    {"ITEM.SET,k,v,T2592000", 2592000000},
    {"ITEM.SET,k,v,T2592001", TTL_UNKNOWN},
    {"ITEM.SET,k,v,T-1", TTL_UNKNOWN},
    {"ITEM.SET,k,v,?", TTL_UNKNOWN},
    {"ITEM.GETEX,k,T100 N7", 7000},
    {"ITEM.GETEX,k,T100 d", TTL_UNKNOWN},
    {"ITEM.GETEX,k,T100 R30", TTL_UNKNOWN},
    {"ITEM.INCR,k,N7", 7000},
    {"ITEM.DEL,k", TTL_NONE},
    {"ITEM.DEL,k,I T7", 7000},
    {"RPUSH,k,EX,7", TTL_NONE},
    {"XADD,k,*,f,v", TTL_UNKNOWN},
    {"MOVE,k,1", TTL_UNKNOWN},
};

START_TEST(a_row_finds_the_shortest_relative_ttl)
{
    const uint64_t ttl_ms = ttl_of(examples[_i].request);
    ck_assert_msg(ttl_ms == examples[_i].ttl_ms, "%s: %llu", examples[_i].request,
                  (unsigned long long)ttl_ms);
}
END_TEST

/* The TTL of RESTORE, with the dump of the key that `creation` writes. */
static uint64_t ttl_of_restoring(const char *creation, const char *time, const char *option)
{
    harness_run(&harness, "DEL k");
    harness_run(&harness, creation);
    char *end;
    const size_t size = strtoul(harness_run(&harness, "DUMP k") + 1, &end, 10);
    const struct bytes argv[] = {
        bytes_of("RESTORE"), bytes_of("k"), bytes_of(time), {end + 2, size}, bytes_of(option)};
    return ttl_of_arguments(argv, 5);
}

START_TEST(the_payload_of_restore_may_hold_times_unless_it_is_a_string)
{
    ck_assert_uint_eq(ttl_of_restoring("SET k v", "7", "REPLACE"), 7);
    ck_assert_uint_eq(ttl_of_restoring("SET k v", "0", "REPLACE"), TTL_NONE);
    ck_assert_uint_eq(ttl_of_restoring("SET k v", "7", "absTTL"), TTL_UNKNOWN);
    ck_assert_uint_eq(ttl_of_restoring("HSETEX k EX 9 FIELDS 1 f v", "7", "REPLACE"), TTL_UNKNOWN);
    ck_assert_uint_eq(ttl_of_restoring("XADD k * f v", "7", "REPLACE"), TTL_UNKNOWN);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("commands/command_ttl");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_loop_test(tests, a_row_finds_the_shortest_relative_ttl, 0,
                        sizeof(examples) / sizeof(examples[0]));
    tcase_add_test(tests, the_payload_of_restore_may_hold_times_unless_it_is_a_string);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
