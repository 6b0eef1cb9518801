/* The table of the last read of each key. */
#include "node/requests/machine/last_reads.h"

#include <check.h>
#include <stdlib.h>

#define WINDOW UINT64_C(100) /* reads that are unanswered at a time */

/* All hashes begin their search at the same entry. */
static uint64_t hash_of(uint64_t key)
{
    return key << 32;
}

START_TEST(test_the_last_read_counts)
{
    struct last_reads *table = NULL;
    ck_assert_uint_eq(last_reads_find(table, hash_of(1)), 0);
    ck_assert(last_reads_add(&table, hash_of(1), 5, 5));
    ck_assert(last_reads_add(&table, hash_of(1), 7, 5));
    ck_assert_uint_eq(last_reads_find(table, hash_of(1)), 7);
    ck_assert_uint_eq(last_reads_find(table, hash_of(2)), 0);
    free(table);
}
END_TEST

START_TEST(test_only_answered_reads_are_dropped)
{
    struct last_reads *table = NULL;
    for (uint64_t last = 1; last <= 10 * WINDOW; last++) {
        const uint64_t oldest = last > WINDOW ? last - WINDOW : 1;
        ck_assert(last_reads_add(&table, hash_of(last), last, oldest));
        ck_assert_uint_eq(last_reads_find(table, hash_of(oldest)), oldest);
        ck_assert_uint_eq(last_reads_find(table, hash_of(last)), last);
    }
    ck_assert_uint_eq(last_reads_find(table, hash_of(1)), 0);
    free(table);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("last_reads");
    TCase *tests = tcase_create("all");
    tcase_add_test(tests, test_the_last_read_counts);
    tcase_add_test(tests, test_only_answered_reads_are_dropped);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
