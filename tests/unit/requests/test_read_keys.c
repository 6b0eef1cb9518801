#include "base/error.h"
#include "node/commands/key_log.h"
#include "node/requests/execute/read_keys.h"

#include <check.h>

static struct read_keys reads;
static struct buf reply;

static void teardown(void)
{
    buf_deinit(&reads.list);
    buf_deinit(&reply);
}

static void expect_key(size_t *at, const char *expected)
{
    struct bytes key;
    ck_assert(read_keys_next(&reads, at, &key));
    ck_assert(bytes_equal(key, bytes_of(expected)));
}

START_TEST(test_the_reads_of_a_log_travel_behind_the_reply)
{
    struct buf buffer = {0};
    struct key_log log = {.buffer = &buffer};
    key_log_add(&log, KEY_USE_READ, 0, BYTES_LITERAL("a"));
    key_log_add(&log, KEY_USE_CHANGE, 0, BYTES_LITERAL("changed"));
    const struct key_log before = log;
    key_log_add(&log, KEY_USE_READ, 0, BYTES_LITERAL("undone"));
    log = before;
    key_log_add(&log, KEY_USE_READ, 3, BYTES_LITERAL(""));
    read_keys_set(&reads, &log);
    buf_append_text(&reply, ":1\r\n");
    ck_assert(read_keys_encode(&reads, &reply));
    ck_assert(bytes_equal(buf_bytes(&reply), BYTES_LITERAL(":1\r\n\1\0\0\0a\0\0\0\0\11\0\0\0")));

    read_keys_reset(&reads, false);
    ck_assert_int_eq(read_keys_decode(&reply, &reads), TORC_OK);
    ck_assert(bytes_equal(buf_bytes(&reply), BYTES_LITERAL(":1\r\n")));
    size_t at = 0;
    expect_key(&at, "a");
    expect_key(&at, "");
    ck_assert(!read_keys_next(&reads, &at, &(struct bytes){0}));

    log.lacks_reads = true;
    read_keys_set(&reads, &log);
    ck_assert(!read_keys_encode(&reads, &reply));
    buf_deinit(&buffer);
}
END_TEST

START_TEST(test_malformed_lists)
{
    const struct bytes malformed[] = {
        BYTES_LITERAL("\0\0\0"),            /* no size */
        BYTES_LITERAL("a\2\0\0\0"),         /* larger than the payload */
        BYTES_LITERAL("\2\0\0\0a\5\0\0\0"), /* a key is cut off */
    };
    for (size_t i = 0; i < sizeof(malformed) / sizeof(malformed[0]); i++) {
        buf_reset(&reply, 0);
        buf_append(&reply, malformed[i].data, malformed[i].size);
        ck_assert_int_eq(read_keys_decode(&reply, &reads), TORC_ECORRUPT);
        ck_assert(!read_keys_are_known(&reads));
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("read_keys");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, NULL, teardown);
    tcase_add_test(tests, test_the_reads_of_a_log_travel_behind_the_reply);
    tcase_add_test(tests, test_malformed_lists);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
