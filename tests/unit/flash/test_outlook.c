#include "node/flash/outlook.h"

#include "tests/unit/store/support.h"

#define STEP_MS 50
#define HOUR_MS 3600000

static const struct pace_facts slow_disk = {.has_space = true, .copy_was_delayed = true};

/* For how long the same facts give that answer; at most an hour. */
static uint64_t lasts_ms(struct pace *pace, struct pace_facts facts, bool paces, uint64_t from_ms)
{
    uint64_t passed_ms = 0;
    while (passed_ms < HOUR_MS &&
           outlook_paces_refills(pace, facts, from_ms + passed_ms) == paces) {
        passed_ms += STEP_MS;
    }
    return passed_ms;
}

START_TEST(a_delay_matters_only_if_values_can_move)
{
    const bool is_delayed = _i == 1;
    ck_assert_int_eq(outlook_of((struct outlook_facts){true, true, is_delayed}),
                     is_delayed ? VALUES_MOVE_LATER : VALUES_MOVE_NOW);
    ck_assert_int_eq(outlook_of((struct outlook_facts){false, true, is_delayed}), VALUES_STAY);
    ck_assert_int_eq(outlook_of((struct outlook_facts){true, false, is_delayed}), VALUES_STAY);
}
END_TEST

START_TEST(refills_are_paced_before_the_first_value_has_to_wait)
{
    /* Before its first view, a node has no share of the file for copies. */
    const struct pace_facts empty = {.has_free_memory = true};
    ck_assert(outlook_paces_refills(&(struct pace){0}, empty, 0));
}
END_TEST

START_TEST(refills_wait_only_while_values_wait_for_the_disk)
{
    struct pace pace = {0};
    ck_assert_uint_eq(lasts_ms(&pace, slow_disk, true, STEP_MS), HOUR_MS);
    const struct pace_facts full_of_hashes = {.has_space = true};
    ck_assert_uint_eq(lasts_ms(&pace, full_of_hashes, true, HOUR_MS), OUTLOOK_USEFUL_MS);
}
END_TEST

START_TEST(refills_do_not_wait_for_a_full_file_or_a_hanging_disk)
{
    struct pace_facts facts = slow_disk;
    facts.write_wait_ms = OUTLOOK_WRITE_HANGS_MS - 1;
    ck_assert(outlook_paces_refills(&(struct pace){0}, facts, 0));
    facts.write_wait_ms++;
    ck_assert(!outlook_paces_refills(&(struct pace){0}, facts, 0));
    facts = slow_disk;
    facts.has_space = false;
    ck_assert(!outlook_paces_refills(&(struct pace){0}, facts, 0));
}
END_TEST

START_TEST(refills_do_not_wait_while_clients_use_the_rate_up)
{
    struct pace pace = {0};
    struct pace_facts overrun = slow_disk;
    overrun.rate_cost_a_key = true;
    ck_assert_uint_eq(lasts_ms(&pace, overrun, false, STEP_MS), HOUR_MS);
    ck_assert_uint_eq(lasts_ms(&pace, slow_disk, false, HOUR_MS), OUTLOOK_OVERRUN_MS);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("outlook");
    TCase *tests = tcase_create("outlook");
    tcase_add_loop_test(tests, a_delay_matters_only_if_values_can_move, 0, 2);
    tcase_add_test(tests, refills_are_paced_before_the_first_value_has_to_wait);
    tcase_add_test(tests, refills_wait_only_while_values_wait_for_the_disk);
    tcase_add_test(tests, refills_do_not_wait_for_a_full_file_or_a_hanging_disk);
    tcase_add_test(tests, refills_do_not_wait_while_clients_use_the_rate_up);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
