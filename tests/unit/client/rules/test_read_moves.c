#include "base/error.h"
#include "client/rules/read_moves.h"

#include <check.h>

static const char threads[2];
static const struct request_route route = {.slot = 7, .readonly = true};

START_TEST(reads_of_a_thread_and_slot_follow_the_first_whatever_the_budget_says)
{
    struct read_moves moves;
    ck_assert_int_eq(read_moves_init(&moves, 4), TORC_OK);
    for (size_t i = 0; i < 2; i++) {
        read_moves_note_read(&moves, &threads[i], &route, false);
        read_moves_note_read(&moves, &threads[i], &route, true);
    }
    ck_assert(read_moves_take(&moves, &threads[0], &route, true));
    ck_assert(read_moves_take(&moves, &threads[0], &route, false));
    ck_assert(!read_moves_take(&moves, &threads[1], &route, false));
    read_moves_deinit(&moves);
}
END_TEST

START_TEST(a_read_that_was_not_sent_needs_no_budget)
{
    struct read_moves moves;
    ck_assert_int_eq(read_moves_init(&moves, 1), TORC_OK);
    read_moves_note_read(&moves, &threads[0], &route, false);
    ck_assert(read_moves_take(&moves, &threads[0], &route, false));
    read_moves_deinit(&moves);
}
END_TEST

START_TEST(reads_without_an_order_do_not_follow_each_other)
{
    struct read_moves moves;
    ck_assert_int_eq(read_moves_init(&moves, 2), TORC_OK);
    read_moves_note_read(&moves, NULL, &route, true);
    read_moves_note_read(&moves, NULL, &route, true);
    ck_assert(read_moves_take(&moves, NULL, &route, true));
    ck_assert(!read_moves_take(&moves, NULL, &route, false));
    read_moves_deinit(&moves);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("read_moves");
    tcase_add_test(tests, reads_of_a_thread_and_slot_follow_the_first_whatever_the_budget_says);
    tcase_add_test(tests, a_read_that_was_not_sent_needs_no_budget);
    tcase_add_test(tests, reads_without_an_order_do_not_follow_each_other);
    Suite *suite = suite_create("client/read_moves");
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
