/* What EXEC makes of a transaction reads back as it was queued; what is no batch is refused. */
#include "base/error.h"
#include "node/transactions/batch/batch.h"
#include "node/transactions/multi/transaction.h"

#include <check.h>
#include <stdlib.h>

static const struct command get = {.name = "get", .first_key = 1, .last_key = 1, .key_step = 1};
static const struct command mset = {.name = "mset", .first_key = 1, .last_key = -1, .key_step = 2};
static const struct command ping = {.name = "ping"};

#define WORDS(...) ((const struct bytes[]){__VA_ARGS__})
#define W(text) BYTES_LITERAL(text)

static void watch(struct transaction *transaction, const char *key, uint64_t at)
{
    struct buf encoded = {0};
    const struct key_state state = {.node = 1, .at = at, .sequence = 3, .present = true};
    key_state_write(&encoded, &state);
    ck_assert_int_eq(transaction_watch(transaction, bytes_of(key), buf_bytes(&encoded)), TORC_OK);
    buf_deinit(&encoded);
}

static struct bytes *make(size_t *argc, struct transaction **transaction)
{
    *transaction = transaction_create();
    watch(*transaction, "seen", 5);
    ck_assert_int_eq(
        transaction_queue(*transaction, &mset, WORDS(W("MSET"), W("a"), W("1"), W("b"), W("")), 5),
        TORC_OK);
    ck_assert_int_eq(transaction_queue(*transaction, &ping, WORDS(W("ping")), 1), TORC_OK);
    ck_assert_int_eq(transaction_queue(*transaction, &get, WORDS(W("get"), W("c")), 2), TORC_OK);
    ck_assert_uint_eq((*transaction)->command_count, 3);
    struct bytes *argv = transaction_arguments(*transaction, "name", argc);
    ck_assert_ptr_nonnull(argv);
    return argv;
}

START_TEST(a_batch_has_what_was_queued)
{
    struct transaction *transaction;
    size_t count;
    struct bytes *words = make(&count, &transaction);
    struct batch_reader reader;
    struct bytes key;
    struct key_state state;
    const struct bytes *argv;
    size_t argc;
    ck_assert(bytes_equal(words[1], W("4"))); /* a, b, c, seen */
    ck_assert(bytes_equal(words[3], W("b")));
    ck_assert(bytes_equal(words[5], W("seen")));
    batch_reader_init(&reader, words, count);
    ck_assert(batch_next_watch(&reader, &key, &state));
    ck_assert(bytes_equal(key, W("seen")));
    ck_assert_uint_eq(state.at, 5);
    ck_assert_uint_eq(state.sequence, 3);
    ck_assert(state.present);
    ck_assert(!batch_next_watch(&reader, &key, &state));
    ck_assert(batch_next(&reader, &argv, &argc));
    ck_assert_uint_eq(argc, 5);
    ck_assert(bytes_equal(argv[4], W("")));
    ck_assert(batch_next(&reader, &argv, &argc));
    ck_assert(bytes_equal(argv[0], W("ping")));
    ck_assert(batch_next(&reader, &argv, &argc));
    ck_assert(bytes_equal(argv[1], W("c")));
    ck_assert(!batch_next(&reader, &argv, &argc));
    ck_assert(!reader.failed);
    free(words);
    transaction_destroy(transaction);
}
END_TEST

/* Every beginning of a batch, and every argument in it replaced: read to its end, or refused. */
START_TEST(what_is_no_batch_is_refused)
{
    static const char *const wrong[] = {"", "x", "-1", "9", "999999999", "99999999999999999999"};
    struct transaction *transaction;
    size_t count;
    struct bytes *words = make(&count, &transaction);
    unsigned refused = 0;
    for (size_t size = 1; size <= count; size++) {
        for (size_t at = 1; at <= size; at++) {
            for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
                struct bytes *copy = malloc(size * sizeof(*copy)); /* its end is seen by ASan */
                memcpy(copy, words, size * sizeof(*copy));
                if (at < size) {
                    copy[at] = bytes_of(wrong[i]);
                }
                struct batch_reader reader;
                struct bytes key;
                struct key_state state;
                const struct bytes *argv;
                size_t argc;
                batch_reader_init(&reader, copy, size);
                while (batch_next_watch(&reader, &key, &state)) {
                }
                while (batch_next(&reader, &argv, &argc)) {
                    ck_assert_uint_le((size_t)(argv - copy) + argc, size);
                }
                refused += reader.failed;
                free(copy);
            }
        }
    }
    ck_assert_uint_gt(refused, 100);
    free(words);
    transaction_destroy(transaction);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("transactions/batch");
    TCase *tests = tcase_create("all");
    tcase_add_test(tests, a_batch_has_what_was_queued);
    tcase_add_test(tests, what_is_no_batch_is_refused);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
