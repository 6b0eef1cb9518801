/* Each way in which a source may send an expiry, and what else only a replica would accept. */
#include "client/import/held_expiry.h"

#include "client/import/plain_command.h"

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
    {"SET k v EX 1 EX 2", "SET k v EX 1 EX 36000000002"},
    {"HPEXPIREAT k 5 GT FIELDS 1 f", "HPEXPIREAT k 36000000000005 GT FIELDS 1 f"},
    {"HEXPIRE k 5 FIELDS 1 f", "HEXPIRE k 36000000005 FIELDS 1 f"},
    {"HPEXPIREAT k 9223372036854775807 FIELDS 1 f", "HPEXPIREAT k 70368744177663 FIELDS 1 f"},
    {"HSETEX k FNX PXAT 5 FIELDS 1 ex 1", "HSETEX k PXAT 36000000000005 FIELDS 1 ex 1"},
    {"HSETEX k EX 1 XX PXAT 5 FIELDS 1 f v", "HSETEX k PXAT 36000000000005 FIELDS 1 f v"},
    {"HSETEX k FIELDS 1 f v ex 5", "HSETEX k ex 36000000005 FIELDS 1 f v"},
    {"HSETEX k KEEPTTL KEEPTTL FIELDS 1 f v", "HSETEX k KEEPTTL FIELDS 1 f v"},
    {"HSETEX k FNX FIELDS 2 f v", "HSETEX k FNX FIELDS 2 f v"},
    {"XADD k NOMKSTREAM MAXLEN = 7 LIMIT 5 1-1 f v", "XADD k NOMKSTREAM MAXLEN = 7 1-1 f v"},
    {"XADD k MAXLEN = 7 1-1 limit 5", "XADD k MAXLEN = 7 1-1 limit 5"},
    {"XTRIM k LIMIT 5 MINID = 7 ACKED", "XTRIM k MINID = 7 ACKED"},
    {"XTRIM k MAXLEN = 7 LIMIT 5", "XTRIM k MAXLEN = 7"},
    {"XTRIM k MAXLEN ~ 7 LIMIT 5", "XTRIM k MAXLEN ~ 7 LIMIT 5"},
};

START_TEST(commands_are_rewritten)
{
    struct bytes argv[12];
    struct buf joined = {0};
    struct holder holder = {0};
    size_t argc = 0;
    for (const char *at = cases[_i][0]; *at != '\0'; at += strspn(at, " ")) {
        argv[argc] = (struct bytes){at, strcspn(at, " ")};
        at += argv[argc++].size;
    }
    argc = plain_command(argv, argc);
    ck_assert_int_eq(held_expiry_rewrite(&holder, argv, &argc), TORC_OK);
    for (size_t i = 0; i < argc; i++) {
        buf_append(&joined, argv[i].data, argv[i].size);
        buf_append(&joined, i + 1 < argc ? " " : "", 1);
    }
    ck_assert_str_eq(buf_head(&joined), cases[_i][1]);
    const bool held = strstr(cases[_i][1], "00000000") != NULL;
    ck_assert_int_eq(holder.has_fields, held && cases[_i][0][0] == 'H');
    ck_assert_int_eq(holder.has_keys, held && cases[_i][0][0] != 'H');
    buf_deinit(&joined);
}
END_TEST

/* As Valkey dumps them: f expires at 5, and g never. */
#define VALKEY_FIELDS "\2\1f\1v\5\0\0\0\0\0\0\0\1g\1w\xff\xff\xff\xff\xff\xff\xff\xff"
#define HELD_FIELDS "\1\0\0\0\0\0\0\0\2\x81\0\0\x20\xbd\xe7\x36\x40\5\1f\1v\0\1g\1w"
#define NO_CHECKSUM "\0\0\0\0\0\0\0\0"

START_TEST(fields_of_a_snapshot_are_held_unless_they_are_damaged)
{
    const struct bytes whole = BYTES_LITERAL(VALKEY_FIELDS);
    struct holder holder = {0};
    for (size_t size = 0; size <= whole.size; size++) {
        struct rdb_record key = {.type = 22, .value = {whole.data, size}};
        uint16_t version = 80;
        ck_assert_int_eq(held_expiry_rewrite_key(&holder, &key, &version), TORC_OK);
        ck_assert_int_eq(holder.has_fields, size == whole.size);
        ck_assert_uint_eq(version, holder.has_fields ? 12 : 80);
        ck_assert_uint_eq(key.type, holder.has_fields ? 24 : 22);
        ck_assert(bytes_equal(key.value, holder.has_fields ? BYTES_LITERAL(HELD_FIELDS)
                                                           : (struct bytes){whole.data, size}));
    }
    holder_deinit(&holder);
}
END_TEST

START_TEST(fields_in_a_command_are_held)
{
    struct bytes argv[] = {BYTES_LITERAL("RESTORE"), BYTES_LITERAL("k"), BYTES_LITERAL("0"),
                           BYTES_LITERAL("\x16" VALKEY_FIELDS "\x50\0" NO_CHECKSUM)};
    struct holder holder = {0};
    size_t argc = 4;
    ck_assert_int_eq(held_expiry_rewrite(&holder, argv, &argc), TORC_OK);
    ck_assert(bytes_equal(argv[3], BYTES_LITERAL("\x18" HELD_FIELDS "\x0c\0" NO_CHECKSUM)));
    holder_deinit(&holder);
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
    tcase_add_test(tcase, fields_of_a_snapshot_are_held_unless_they_are_damaged);
    tcase_add_test(tcase, fields_in_a_command_are_held);
    tcase_add_test(tcase, times_come_back);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
