#include "node/scripts/guesses.h"

#include <check.h>
#include <stdio.h>

#define PLACE 12345

/* Notes a reply; what the script does depends on it. */
static void note(struct guesses *guesses, const char *reply)
{
    struct bytes guess;
    if (guesses_note(guesses, PLACE, bytes_of(reply), &guess)) {
        guesses_judge(guesses, PLACE, bytes_of(reply), true);
    }
}

static bool expects(struct guesses *guesses, const char *reply)
{
    struct bytes guess;
    return guesses_find(guesses, PLACE, &guess) && bytes_equal(guess, bytes_of(reply));
}

START_TEST(test_the_same_reply)
{
    struct guesses *guesses = guesses_create();
    for (int i = 0; i < 3; i++) {
        ck_assert(!expects(guesses, "+OK\r\n"));
        note(guesses, "+OK\r\n");
    }
    ck_assert(expects(guesses, "+OK\r\n"));
    note(guesses, "-ERR no\r\n"); /* errors are not guessed */
    for (int i = 0; i < 100; i++) {
        note(guesses, "-ERR no\r\n");
        ck_assert(!expects(guesses, "-ERR no\r\n"));
    }
    guesses_destroy(guesses);
}
END_TEST

START_TEST(test_numbers_that_count_up)
{
    static const char *const forms[] = {":%d\r\n", "$4\r\n%d\r\n"};
    char reply[32];
    for (size_t form = 0; form < 2; form++) {
        struct guesses *guesses = guesses_create();
        for (int i = 1000; i < 1020; i++) {
            (void)snprintf(reply, sizeof(reply), forms[form], i);
            ck_assert_int_eq(expects(guesses, reply), i >= 1006);
            note(guesses, reply);
        }
        note(guesses, ":7\r\n");
        ck_assert(!expects(guesses, ":8\r\n"));
        guesses_destroy(guesses);
    }
}
END_TEST

START_TEST(test_parts_of_arguments)
{
    struct guesses *guesses = guesses_create();
    char argument[64];
    char reply[80];
    struct bytes argv[] = {bytes_of("torc.eval"), bytes_of("return 1"), {argument, 0}};
    for (int i = 0; i < 20; i++) {
        argv[2].size =
            (size_t)snprintf(argument, sizeof(argument), "token:%d", i * 7919 % 10000 + 10000);
        (void)snprintf(reply, sizeof(reply), "$11\r\n%s\r\n", argument);
        guesses_begin(guesses, argv, 3);
        ck_assert_int_eq(expects(guesses, reply), i >= 6);
        note(guesses, reply);
    }
    guesses_begin(guesses, argv, 2); /* another command has fewer */
    ck_assert(!expects(guesses, reply));
    guesses_destroy(guesses);
}
END_TEST

START_TEST(test_a_part_whose_length_varies)
{
    struct guesses *guesses = guesses_create();
    char argument[64];
    char reply[80];
    struct bytes argv[] = {bytes_of("torc.eval"), bytes_of("return 1"), {argument, 0}};
    for (int i = 0; i < 40; i++) {
        const int digits = 3 + i % 3;
        argv[2].size = (size_t)snprintf(argument, sizeof(argument), "<token:%0*d>", digits, i);
        (void)snprintf(reply, sizeof(reply), "$%d\r\ntoken:%0*d\r\n", 6 + digits, digits, i);
        guesses_begin(guesses, argv, 3);
        ck_assert_int_eq(expects(guesses, reply), i >= 7);
        note(guesses, reply);
    }
    argv[2].size = 1; /* shorter than what surrounds the part */
    struct bytes guess;
    ck_assert(!guesses_find(guesses, PLACE, &guess));
    guesses_destroy(guesses);
}
END_TEST

START_TEST(test_more_places_than_there_is_room_for)
{
    struct guesses *guesses = guesses_create();
    struct bytes guess;
    for (uint64_t i = 0; i < 100000; i++) {
        ck_assert(!guesses_note(guesses, i * 0x9e3779b97f4a7c15, bytes_of("+OK\r\n"), &guess));
        note(guesses, "+OK\r\n"); /* one that is used stays */
    }
    ck_assert(expects(guesses, "+OK\r\n"));
    guesses_destroy(guesses);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("guesses");
    TCase *test_case = tcase_create("guesses");
    tcase_add_test(test_case, test_the_same_reply);
    tcase_add_test(test_case, test_numbers_that_count_up);
    tcase_add_test(test_case, test_parts_of_arguments);
    tcase_add_test(test_case, test_a_part_whose_length_varies);
    tcase_add_test(test_case, test_more_places_than_there_is_room_for);
    suite_add_tcase(suite, test_case);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed != 0;
}
