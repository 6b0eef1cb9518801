#include "node/core/named_values.h"

#include "node/commands/command.h"
#include "node/commands/invocation.h"

#include <check.h>

#define LARGE 100000
#define SLACK 1000 /* for what each key weighs beside its bytes */

static const struct command mget = {.name = "mget", .first_key = 1, .last_key = -1, .key_step = 1};

/* Returns the weight that the reply adds. */
static int64_t read_two(struct named_values *values, const char *key, const char *other,
                        size_t reply_size)
{
    const struct bytes argv[] = {BYTES_LITERAL("mget"), bytes_of(key), bytes_of(other)};
    const int64_t before = values->weight;
    named_values_add_reply(values, &(struct invocation){&mget, argv, 3, 0}, reply_size);
    return values->weight - before;
}

static void assert_about(int64_t weight, int64_t bytes)
{
    ck_assert_int_ge(weight, VALUE_COPIES * bytes);
    ck_assert_int_le(weight, VALUE_COPIES * bytes + SLACK);
}

START_TEST(test_a_value_counts_once_with_its_largest_reply)
{
    struct named_values values = {0};
    assert_about(read_two(&values, "a", "a", 100), 100);
    assert_about(read_two(&values, "a", "a", LARGE), LARGE - 100);
    ck_assert_int_eq(read_two(&values, "a", "a", LARGE), 0);
    assert_about(read_two(&values, "b", "c", LARGE), LARGE);
    named_values_deinit(&values);
}
END_TEST

START_TEST(test_new_names_without_new_bytes_add_nothing)
{
    struct named_values values = {0};
    assert_about(read_two(&values, "a", "none:1", LARGE), LARGE);
    ck_assert_int_eq(read_two(&values, "a", "none:2", LARGE), 0);
    ck_assert_int_eq(read_two(&values, "none:3", "none:4", sizeof("*2\r\n$-1\r\n$-1\r\n") - 1), 0);
    named_values_deinit(&values);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("named_values");
    TCase *tests = tcase_create("all");
    tcase_add_test(tests, test_a_value_counts_once_with_its_largest_reply);
    tcase_add_test(tests, test_new_names_without_new_bytes_add_nothing);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
