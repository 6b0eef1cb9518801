/* Moving keys together. For containers see test_compact_containers.c. */
#include "node/store/keys/compact.h"
#include "node/store/table/full_pages.h"
#include "tests/unit/store/all_sparse.h"
#include "tests/unit/store/support.h"

#include <stdlib.h>

static struct store *store;
static struct keyspace *keys;
static struct full_pages *full_pages;

static void setup(void)
{
    store = store_create();
    ck_assert_ptr_nonnull(store);
    keys = store_keyspace(store, 1);
}

static void teardown(void)
{
    store_destroy(store);
}

static size_t compact_all(void)
{
    size_t moved = 0;
    struct compact_cursor cursor = {0};
    struct compact_step step;
    do {
        step = databases_compact(keys, &cursor, (struct compact_options){.full_pages = full_pages});
        moved += step.moved;
    } while (step.goes_on);
    return moved;
}

/* As many keys as a table of one piece has, and as a giant has. */
START_TEST(everything_moves_and_nothing_is_lost)
{
    const unsigned counts[] = {0, 1, 31, 32, 700, 20000};
    unsigned count = counts[_i];
    for (unsigned i = 0; i < count; i++) {
        set_number(keys, i, i % 2 == 0 ? "17" : "some text that is no number",
                   i % 3 == 0 ? i + 1 : 0);
    }
    size_t memory = keyspace_memory(keys);
    moves_fail = true;
    ck_assert_uint_eq(compact_all(), 0);
    moves_fail = false;
    ck_assert_uint_eq(compact_all(), count);
    ck_assert_uint_eq(keyspace_count(keys), count);
    ck_assert_uint_eq(keyspace_memory(keys), memory);
    const struct directory *directory = table_directory(&keys->table);
    ck_assert(directory == NULL || (uintptr_t)directory->soonest - (uintptr_t)directory <
                                       store_allocated_size(directory));
    for (unsigned i = 0; i < count; i++) {
        const struct object *object = find_number(keys, i);
        require(object != NULL);
        require(keyspace_expire_at_ms(keys, object) == (i % 3 == 0 ? i + 1 : 0));
        require(object_string_size(object) == (i % 2 == 0 ? 2 : 27));
    }
    for (unsigned i = 0; i < count; i++) {
        require(delete_number(keys, i));
    }
    ck_assert_uint_eq(keyspace_count(keys), 0);
}
END_TEST

START_TEST(a_page_that_was_full_is_passed_over_until_the_next_round)
{
    for (unsigned i = 0; i < 700; i++) {
        set_number(keys, i, "text", 0);
    }
    full_pages = full_pages_create(0);
    none_is_sparse = true;
    ck_assert_uint_eq(compact_all(), 0);
    none_is_sparse = false;
    ck_assert_uint_eq(compact_all(), 0);
    free(full_pages);
    full_pages = full_pages_create(0);
    ck_assert_uint_eq(compact_all(), 700);
    free(full_pages);
    full_pages = NULL;
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("compact");
    TCase *tests = tcase_create("compact");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 100);
    tcase_add_loop_test(tests, everything_moves_and_nothing_is_lost, 0, 6);
    tcase_add_test(tests, a_page_that_was_full_is_passed_over_until_the_next_round);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
