#include "client/rules/limits.h"
#include "client/rules/repeat_budget.h"

#include <check.h>
#include <stdbool.h>

#define START_MS UINT64_C(1000)

static bool has_token(const struct repeat_budget *budget, uint64_t now_ms)
{
    return repeat_budget_allowance(budget, (struct repeat_counts){0}, now_ms) > 0;
}

static struct repeat_budget after_slow_repeats(unsigned count)
{
    struct repeat_budget budget = {0};
    for (unsigned i = 0; i < count; i++) {
        repeat_budget_spend(&budget, START_MS);
    }
    return budget;
}

START_TEST(slow_repeats_use_the_tokens_up_and_time_brings_them_back)
{
    struct repeat_budget budget = after_slow_repeats(REPEAT_TOKENS_MAX);
    ck_assert(!has_token(&budget, START_MS + REPEAT_TOKEN_MS - 1));
    ck_assert(has_token(&budget, START_MS + REPEAT_TOKEN_MS));
    for (unsigned i = 0; i < REPEAT_TOKENS_MAX; i++) {
        ck_assert(has_token(&budget, UINT32_MAX));
        repeat_budget_spend(&budget, UINT32_MAX);
    }
    ck_assert(!has_token(&budget, UINT32_MAX));
}
END_TEST

START_TEST(the_first_repeat_goes_alone)
{
    const struct repeat_budget budget = {0};
    struct repeat_counts counts = {0};
    ck_assert_uint_eq(repeat_budget_allowance(&budget, counts, START_MS), 1);
    counts.pending = 1;
    ck_assert_uint_eq(repeat_budget_allowance(&budget, counts, START_MS), 0);
    counts.pending = 1000;
    ck_assert_uint_eq(repeat_budget_allowance(&budget, counts, START_MS), 0);
}
END_TEST

START_TEST(answered_repeats_allow_more_in_proportion_to_the_tokens)
{
    const struct repeat_counts counts = {.answered = 100};
    struct repeat_budget budget = {0};
    ck_assert_uint_eq(repeat_budget_allowance(&budget, counts, START_MS), 101);
    budget = after_slow_repeats(REPEAT_TOKENS_MAX / 2);
    ck_assert_uint_eq(repeat_budget_allowance(&budget, counts, START_MS), 51);
    budget = after_slow_repeats(REPEAT_TOKENS_MAX);
    ck_assert_uint_eq(repeat_budget_allowance(&budget, counts, START_MS), 0);
}
END_TEST

START_TEST(a_debt_is_paid_first_but_has_an_end)
{
    const uint64_t next_token_ms = START_MS + REPEAT_TOKEN_MS;
    struct repeat_budget budget = after_slow_repeats(REPEAT_TOKENS_MAX + 1);
    ck_assert(!has_token(&budget, next_token_ms));
    ck_assert(has_token(&budget, next_token_ms + REPEAT_TOKEN_MS));
    budget = after_slow_repeats(10000);
    ck_assert(!has_token(&budget, next_token_ms + REPEAT_DEBT_MS - 1));
    ck_assert(has_token(&budget, next_token_ms + REPEAT_DEBT_MS));
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("repeat_budget");
    tcase_add_test(tests, slow_repeats_use_the_tokens_up_and_time_brings_them_back);
    tcase_add_test(tests, the_first_repeat_goes_alone);
    tcase_add_test(tests, answered_repeats_allow_more_in_proportion_to_the_tokens);
    tcase_add_test(tests, a_debt_is_paid_first_but_has_an_end);
    Suite *suite = suite_create("client/repeat_budget");
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
