/* Sets of prefixes, against a search that looks at every prefix. */
#include "node/tracking/prefix_set.h"

#include "base/error.h"
#include "base/prng.h"

#include <check.h>
#include <stdlib.h>

#define TEXT_SIZE_MAX 5
#define ADDED_MAX 4
#define JOINS 5 /* into one set */

struct added {
    char texts[ADDED_MAX][TEXT_SIZE_MAX];
    struct bytes items[ADDED_MAX];
    size_t count;
};

static struct prng prng;

/* Few letters, so that many texts begin alike. One of them is negative as a char. */
static struct bytes random_text(char out[TEXT_SIZE_MAX])
{
    const size_t size = prng_below(&prng, 50) == 0 ? 0 : 1 + prng_below(&prng, TEXT_SIZE_MAX);
    for (size_t i = 0; i < size; i++) {
        out[i] = "\0a\xff"[prng_below(&prng, 3)];
    }
    return (struct bytes){out, size};
}

static bool overlaps(struct bytes prefix, const struct bytes *others, size_t count)
{
    bool found = false;
    for (size_t i = 0; i < count; i++) {
        found = found || bytes_begin_with(prefix, others[i]) || bytes_begin_with(others[i], prefix);
    }
    return found;
}

static void check_overlap(const struct prefix_set *set, const struct added *added)
{
    size_t first = 0;
    while (first < added->count && !overlaps(added->items[first], set->items, set->count) &&
           !overlaps(added->items[first], added->items + first + 1, added->count - first - 1)) {
        first++;
    }
    size_t found;
    ck_assert_int_eq(prefix_set_find_overlap(set, added->items, added->count, &found), TORC_OK);
    ck_assert_uint_eq(found, first);
}

static void check_find(const struct prefix_set *set, const struct added *all, size_t count)
{
    char text[TEXT_SIZE_MAX];
    const struct bytes key = random_text(text);
    bool has_prefix = false;
    for (size_t i = 0; i < count; i++) {
        for (size_t j = 0; j < all[i].count; j++) {
            has_prefix = has_prefix || bytes_begin_with(key, all[i].items[j]);
        }
    }
    const size_t found = prefix_set_find(set, key);
    ck_assert(found == 0 ? !has_prefix : bytes_begin_with(key, set->items[found - 1]));
}

START_TEST(test_random_sets)
{
    prng_init(&prng, 1);
    for (unsigned round = 0; round < 500; round++) {
        struct prefix_set set = {0};
        struct added all[JOINS];
        for (size_t i = 0; i < JOINS; i++) {
            struct added *added = &all[i];
            added->count = prng_below(&prng, ADDED_MAX + 1);
            for (size_t j = 0; j < added->count; j++) {
                added->items[j] = random_text(added->texts[j]);
            }
            check_overlap(&set, added);
            const struct prefix_set before = set;
            ck_assert_int_eq(prefix_set_join(&set, &before, added->items, added->count), TORC_OK);
            free(before.items);
            for (size_t j = 1; j < set.count; j++) {
                ck_assert_int_lt(bytes_compare(set.items[j - 1], set.items[j]), 0);
            }
            for (unsigned key = 0; key < 20; key++) {
                check_find(&set, all, i + 1);
            }
        }
        prefix_set_deinit(&set);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("prefix set");
    TCase *tests = tcase_create("all");
    tcase_set_timeout(tests, 60);
    tcase_add_test(tests, test_random_sets);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
