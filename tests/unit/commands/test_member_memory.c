#include "node/commands/member_memory.h"
#include "node/store/keys/dump_value.h"
#include "rdb/rdb_crc.h"
#include "rdb/rdb_type.h"
#include "tests/unit/commands/support/harness.h"

#include <check.h>

#define MEMBERS 10
#define KIND_COUNT ((int)(sizeof(kinds) / sizeof(*kinds)))

/* Both formats write a short text as its size and its bytes, and a score as eight bytes. */
static const struct kind {
    bool is_rdb;
    uint8_t type;
    size_t member_size; /* of an empty member, which is all zeros */
    uint64_t estimate;  /* for each member */
} kinds[] = {
    {false, OBJECT_SET, 1, 20},  {false, OBJECT_HASH, 2, 20}, {false, DUMP_TIMED_HASH, 10, 20},
    {false, OBJECT_ZSET, 9, 80}, {false, OBJECT_LIST, 1, 0},  {true, RDB_SET, 1, 20},
    {true, RDB_HASH, 2, 20},     {true, RDB_ZSET, 9, 80},     {true, RDB_LIST, 1, 0},
};

static struct harness h;
static struct buf dump;

static void setup(void)
{
    harness_init(&h);
    dump = (struct buf){0};
}

static void teardown(void)
{
    harness_deinit(&h);
    buf_deinit(&dump);
}

/* The dump has MEMBERS members, whatever count it claims. */
static struct bytes make_dump(const struct kind *kind, uint8_t claimed)
{
    if (kind->is_rdb) {
        write_u8(&dump, kind->type);
        write_u8(&dump, claimed);
    } else {
        dump_begin(&dump, kind->type);
        write_u32(&dump, claimed);
    }
    for (size_t i = 0; i < MEMBERS * kind->member_size; i++) {
        write_u8(&dump, 0);
    }
    if (kind->is_rdb) {
        rdb_close(&dump, 0, 10);
    } else {
        dump_seal(&dump, 0);
    }
    return buf_bytes(&dump);
}

static uint64_t estimate_call(const char *name, struct bytes last)
{
    const struct bytes argv[] = {bytes_of(name), BYTES_LITERAL("key"), BYTES_LITERAL("0"), last};
    const struct call call = {.command = command_find(h.commands, argv[0]),
                              .argv = argv,
                              .argc = 4,
                              .keys = store_keyspace(h.store, 0)};
    return member_memory_of_call(&call);
}

START_TEST(the_members_of_a_dump_count)
{
    const struct bytes payload = make_dump(&kinds[_i], MEMBERS);
    ck_assert_uint_eq(member_memory_of_dump(payload), MEMBERS * kinds[_i].estimate);
    ck_assert_uint_eq(estimate_call("restore", payload), MEMBERS * kinds[_i].estimate);
}
END_TEST

START_TEST(a_wrong_checksum_needs_nothing)
{
    const struct bytes payload = make_dump(&kinds[_i], MEMBERS);
    buf_tail(&dump)[-1] ^= 1;
    ck_assert_uint_eq(member_memory_of_dump(payload), 0);
}
END_TEST

START_TEST(a_truncated_dump_needs_nothing)
{
    const struct bytes payload = make_dump(&kinds[_i], MEMBERS);
    ck_assert_uint_eq(member_memory_of_dump((struct bytes){NULL, 0}), 0);
    for (size_t size = 0; size < payload.size - RDB_END_SIZE; size++) {
        ck_assert_uint_eq(member_memory_of_dump((struct bytes){payload.data, size}), 0);
    }
}
END_TEST

START_TEST(a_count_that_cannot_fit_needs_nothing)
{
    ck_assert_uint_eq(member_memory_of_dump(make_dump(&kinds[_i], 2 * MEMBERS)), 0);
}
END_TEST

START_TEST(arguments_count_by_what_is_built_of_them)
{
    const struct bytes member = BYTES_LITERAL("m");
    ck_assert_uint_gt(estimate_call("rpush", member), 0);
    ck_assert_uint_gt(estimate_call("sadd", member), estimate_call("rpush", member));
    ck_assert_uint_gt(estimate_call("xadd", member), estimate_call("rpush", member));
    ck_assert_uint_gt(estimate_call("zadd", member), estimate_call("sadd", member));
    ck_assert_uint_gt(estimate_call("hsetex", member), estimate_call("hset", member));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("commands/member_memory");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_loop_test(tests, the_members_of_a_dump_count, 0, KIND_COUNT);
    tcase_add_loop_test(tests, a_wrong_checksum_needs_nothing, 0, KIND_COUNT);
    tcase_add_loop_test(tests, a_truncated_dump_needs_nothing, 0, KIND_COUNT);
    tcase_add_loop_test(tests, a_count_that_cannot_fit_needs_nothing, 0, KIND_COUNT);
    tcase_add_test(tests, arguments_count_by_what_is_built_of_them);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
