/* Each way in which a source may send an expiry. */
#include "client/import/held_expiry.h"

#include <check.h>

static const char *const cases[][2] = {
    {"SET k v PXAT 1700000000000", "SET k v PXAT 37700000000000"},
    {"set k v nx ex 5", "set k v nx ex 36000000005"},
    {"SET px pxat", "SET px pxat"},
    {"SET k v IFEQ ex PX 7", "SET k v IFEQ ex PX 36000000000007"},
    {"SET k v KEEPTTL", "SET k v KEEPTTL"},
    {"PEXPIREAT k 5 GT", "PEXPIREAT k 36000000000005"},
    {"EXPIREAT k 253402300799 GT", "EXPIREAT k 253402300799"},
    {"EXPIRE k -1", "EXPIRE k -1"},
    {"SETEX k 5 6", "SETEX k 36000000005 6"},
    {"RESTORE k 0 dump", "RESTORE k 0 dump"},
    {"RESTORE k 9 dump ABSTTL", "RESTORE k 36000000000009 dump ABSTTL"},
    {"MSETEX 2 a b ex 1 PXAT 2", "MSETEX 2 a b ex 1 PXAT 36000000000002"},
    {"MSETEX 99 a b", "MSETEX 99 a b"},
    {"HSET k ex 5", "HSET k ex 5"},
};

START_TEST(commands_are_rewritten)
{
    struct bytes argv[10];
    struct buf joined = {0};
    char text[DECIMAL_SIZE];
    size_t argc = 0;
    for (const char *at = cases[_i][0]; *at != '\0'; at += strspn(at, " ")) {
        argv[argc] = (struct bytes){at, strcspn(at, " ")};
        at += argv[argc++].size;
    }
    const bool held = held_expiry_rewrite(argv, &argc, text);
    for (size_t i = 0; i < argc; i++) {
        buf_append(&joined, argv[i].data, argv[i].size);
        buf_append(&joined, i + 1 < argc ? " " : "", 1);
    }
    ck_assert_str_eq(buf_head(&joined), cases[_i][1]);
    ck_assert_int_eq(held, strstr(cases[_i][1], "00000000") != NULL);
    buf_deinit(&joined);
}
END_TEST

START_TEST(times_come_back)
{
    static const uint64_t times[] = {0, 1, 1700000000000, 9999999999999, 253402300799000};
    for (size_t i = 0; i < sizeof(times) / sizeof(times[0]); i++) {
        ck_assert_uint_eq(held_expiry_true(held_expiry_hold(times[i])), times[i]);
        ck_assert_uint_eq(held_expiry_true(times[i]), times[i]);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("held_expiry");
    TCase *tcase = tcase_create("all");
    tcase_add_loop_test(tcase, commands_are_rewritten, 0, sizeof(cases) / sizeof(cases[0]));
    tcase_add_test(tcase, times_come_back);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
