#include "base/prng.h"
#include "bench/torc_bench/ledger.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

struct book {
    struct ledger_key key;
    struct ledger_counts counts;
    uint64_t now_ns;
};

static struct sighting see(struct book *book, uint32_t found)
{
    return (struct sighting){.key = 7, .found = found, .now_ns = ++book->now_ns};
}

static bool write_over(struct book *book, uint32_t found)
{
    ck_assert_uint_eq(ledger_begin_write(&book->key, book->now_ns), book->key.acknowledged + 1);
    return ledger_end_write(&book->key, see(book, found), &book->counts);
}

static void write_up_to(struct book *book, uint32_t version)
{
    while (book->key.acknowledged < version) {
        ck_assert(write_over(book, book->key.acknowledged));
    }
}

static void write_with_retry(struct book *book)
{
    (void)ledger_begin_write(&book->key, book->now_ns);
    ledger_doubt_write(&book->key);
    ledger_doubt_write(&book->key);
    ck_assert(ledger_end_write(&book->key, see(book, book->key.acknowledged + 1), &book->counts));
}

static bool is_stale(struct book *book, uint32_t expected, uint32_t found)
{
    const uint64_t before = book->counts.stale_reads;
    ck_assert(ledger_take_read(&book->key, expected, see(book, found), &book->counts));
    return book->counts.stale_reads > before;
}

START_TEST(a_value_names_its_version_and_its_run)
{
    static const char *const foreign[] = {"",
                                          "12",
                                          "12:",
                                          "12:00000000000000ac",
                                          "012:00000000000000ab",
                                          "0:00000000000000ab",
                                          "4294967295:00000000000000ab",
                                          "4294967308:00000000000000ab"};
    char text[LEDGER_STAMP_SIZE_MAX + 1];
    ck_assert(bytes_equal(ledger_stamp(12, 0xab, text), bytes_of("12:00000000000000ab")));
    ck_assert_uint_eq(ledger_stamp(UINT32_MAX - 1, UINT64_MAX, text).size, LEDGER_STAMP_SIZE_MAX);
    ck_assert_uint_eq(ledger_version_of(bytes_of("12:00000000000000ab34"), 0xab), 12);
    for (size_t i = 0; i < sizeof(foreign) / sizeof(foreign[0]); i++) {
        ck_assert_uint_eq(ledger_version_of(bytes_of(foreign[i]), 0xab), FOUND_FOREIGN);
    }
}
END_TEST

START_TEST(a_key_has_one_write_under_way)
{
    struct book book = {0};
    ck_assert_uint_eq(ledger_begin_write(&book.key, 0), 1);
    ck_assert_uint_eq(ledger_begin_write(&book.key, 0), 0);
    ledger_abandon_write(&book.key);
    ck_assert(!ledger_needs_last_read(&book.key));
    ck_assert_uint_eq(ledger_begin_write(&book.key, 10), 1);
    book.now_ns = 99;
    ck_assert(ledger_end_write(&book.key, see(&book, FOUND_FOREIGN), &book.counts));
    ck_assert_uint_eq(book.counts.longest_write_ns, 90);
    book.key.acknowledged = UINT32_MAX - 1;
    ck_assert_uint_eq(ledger_begin_write(&book.key, 0), 0);
}
END_TEST

START_TEST(no_lost_write_counts_twice)
{
    struct book book = {0};
    write_up_to(&book, 6);
    ck_assert(write_over(&book, 3));
    ck_assert_uint_eq(book.counts.lost_writes, 3);
    ck_assert(write_over(&book, 3)); /* loses 7 */
    ck_assert(write_over(&book, 5)); /* loses 8 */
    ck_assert_uint_eq(book.counts.lost_writes, 5);
    ck_assert(ledger_take_last_read(&book.key, see(&book, 1), &book.counts)); /* 2, 3 and 9 */
    ck_assert_uint_eq(book.counts.lost_writes, 8);
    ck_assert_uint_eq(book.counts.first_lost_write.acknowledged, 6);
    ck_assert_uint_eq(book.counts.first_lost_write.sighting.found, 3);
    ck_assert_uint_eq(book.counts.stale_reads, 0);
    ck_assert(!ledger_needs_last_read(&book.key));
}
END_TEST

START_TEST(a_read_is_judged_by_when_it_was_sent)
{
    struct book book = {0};
    write_up_to(&book, 5);
    ck_assert(!is_stale(&book, 3, 3));
    ck_assert(!is_stale(&book, 3, 6));
    ck_assert(is_stale(&book, 3, 2));
    ck_assert_uint_eq(book.counts.first_stale_read.acknowledged, 3);
    ck_assert_uint_eq(book.counts.lost_writes, 0);
}
END_TEST

START_TEST(only_doubted_versions_are_excused_until_they_are_too_many)
{
    struct book book = {0};
    for (uint32_t i = 1; i <= LEDGER_DOUBTS_MAX; i++) {
        write_up_to(&book, 10 * i - 1);
        write_with_retry(&book);
    }
    write_up_to(&book, 99);
    for (uint32_t found = 1; found < 99; found++) {
        ck_assert_int_eq(is_stale(&book, 99, found),
                         found % 10 != 0 || found > 10 * LEDGER_DOUBTS_MAX);
    }
    write_with_retry(&book);
    ck_assert(!is_stale(&book, 99, 9));
    ck_assert(!is_stale(&book, 99, 10));
    ck_assert(is_stale(&book, 99, 11));
    ck_assert(write_over(&book, 20));
    ck_assert_uint_eq(book.counts.lost_writes, 0);
}
END_TEST

START_TEST(missing_and_foreign_values_are_no_losses)
{
    struct book book = {0};
    write_up_to(&book, 2);
    ck_assert_uint_eq(book.counts.missing_keys, 0);
    ck_assert(!is_stale(&book, 2, FOUND_NOTHING));
    ck_assert(write_over(&book, FOUND_NOTHING));
    ck_assert(!write_over(&book, FOUND_FOREIGN));
    ck_assert(!ledger_take_read(&book.key, 4, see(&book, 6), &book.counts));
    ck_assert_uint_eq(book.counts.missing_keys, 1);
    ck_assert_uint_eq(book.counts.acknowledged_writes, 4);
    ck_assert_uint_eq(book.counts.lost_writes + book.counts.stale_reads, 0);
}
END_TEST

START_TEST(the_earliest_fault_of_all_workers_is_the_first)
{
    struct ledger_counts all = {0};
    static const uint64_t times[] = {5, 3, 4};
    for (uint32_t i = 0; i < 3; i++) {
        const struct ledger_counts one = {.lost_writes = 1,
                                          .longest_write_ns = times[i],
                                          .first_lost_write = {{.now_ns = times[i]}, i + 1}};
        ledger_counts_merge(&all, &one);
    }
    ledger_counts_merge(&all, &(struct ledger_counts){0});
    ck_assert_uint_eq(all.lost_writes, 3);
    ck_assert_uint_eq(all.longest_write_ns, 5);
    ck_assert_uint_eq(all.first_lost_write.acknowledged, 2);
}
END_TEST

/* ---- a server that is right, behind a network that is not ---- */

#define STEPS 2000

struct model {
    struct book book;
    struct prng prng;
    uint32_t stored;
    uint32_t writing;        /* 0 = none */
    uint32_t delayed[STEPS]; /* attempts that the client has given up, and the server may get */
    size_t delayed_count;
    uint32_t read_expected, read_found;
    unsigned late_writes; /* that have covered a newer version */
};

static void attempt_write(struct model *model)
{
    struct book *book = &model->book;
    if (model->writing == 0) {
        model->writing = ledger_begin_write(&book->key, 0);
    }
    if (prng_below(&model->prng, 8) > 0) {
        ck_assert(ledger_end_write(&book->key, see(book, model->stored), &book->counts));
        model->stored = model->writing;
        model->writing = 0;
        return;
    }
    ledger_doubt_write(&book->key);
    model->delayed[model->delayed_count++] = model->writing;
    if (prng_below(&model->prng, 4) == 0) {
        ledger_abandon_write(&book->key);
        model->writing = 0;
    }
}

static void take_step(struct model *model)
{
    const uint64_t choice = prng_below(&model->prng, 100);
    if (choice < 60) {
        attempt_write(model);
    } else if (choice < 64 && model->delayed_count > 0) {
        uint32_t *late = &model->delayed[prng_below(&model->prng, model->delayed_count)];
        model->late_writes += *late < model->stored;
        model->stored = *late;
        *late = model->delayed[--model->delayed_count];
    } else if (choice < 66) {
        model->stored = FOUND_NOTHING;
    } else {
        ck_assert(!is_stale(&model->book, model->read_expected, model->read_found));
        model->read_expected = model->book.key.acknowledged;
        model->read_found = model->stored;
    }
}

START_TEST(a_right_server_is_never_accused)
{
    struct model *model = calloc(1, sizeof(*model));
    ck_assert_ptr_nonnull(model);
    prng_init(&model->prng, (uint64_t)_i);
    for (size_t step = 0; step < STEPS; step++) {
        take_step(model);
    }
    ck_assert_uint_gt(model->late_writes, 0);
    ck_assert_uint_eq(model->book.counts.lost_writes, 0);
    free(model);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("ledger");
    TCase *tcase = tcase_create("ledger");
    tcase_add_test(tcase, a_value_names_its_version_and_its_run);
    tcase_add_test(tcase, a_key_has_one_write_under_way);
    tcase_add_test(tcase, no_lost_write_counts_twice);
    tcase_add_test(tcase, a_read_is_judged_by_when_it_was_sent);
    tcase_add_test(tcase, only_doubted_versions_are_excused_until_they_are_too_many);
    tcase_add_test(tcase, missing_and_foreign_values_are_no_losses);
    tcase_add_test(tcase, the_earliest_fault_of_all_workers_is_the_first);
    tcase_add_loop_test(tcase, a_right_server_is_never_accused, 0, 20);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
