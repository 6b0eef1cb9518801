#include "base/text.h"

#include <check.h>
#include <stdlib.h>

START_TEST(digits_are_read_whole_or_not_at_all)
{
    static const char *const wrong[] = {"", "+1", "-1", "1 ", "1:", "/", "18446744073709551616"};
    uint64_t number = 0;
    ck_assert(text_parse_digits(bytes_of("018446744073709551615"), &number));
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        ck_assert_msg(!text_parse_digits(bytes_of(wrong[i]), &number), "'%s'", wrong[i]);
        ck_assert_uint_eq(number, UINT64_MAX);
    }
}
END_TEST

START_TEST(only_what_is_at_the_front_is_taken)
{
    struct bytes rest = bytes_of("db12:keys");
    ck_assert_uint_eq(text_take_digits(&rest).size, 0);
    ck_assert(!text_take_prefix(&rest, "db12:keys="));
    ck_assert(text_take_prefix(&rest, "db"));
    ck_assert(bytes_equal(text_take_digits(&rest), bytes_of("12")));
    ck_assert(bytes_equal(rest, bytes_of(":keys")));
    ck_assert_uint_eq(text_take(&rest, 0).size, 0);
    ck_assert(bytes_equal(text_take(&rest, 2), bytes_of(":k")));
    ck_assert(bytes_equal(text_take(&rest, 3), bytes_of("eys")));
    ck_assert_uint_eq(rest.size, 0);
}
END_TEST

START_TEST(an_item_is_found_by_its_whole_name)
{
    const struct bytes list = bytes_of("keys_max=9,keys=3,name=a=b");
    ck_assert(bytes_equal(text_item(list, "keys"), bytes_of("3")));
    ck_assert(bytes_equal(text_item(list, "name"), bytes_of("a=b")));
    ck_assert_ptr_null(text_item(list, "key").data);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("text");
    TCase *tcase = tcase_create("text");
    tcase_add_test(tcase, digits_are_read_whole_or_not_at_all);
    tcase_add_test(tcase, only_what_is_at_the_front_is_taken);
    tcase_add_test(tcase, an_item_is_found_by_its_whole_name);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
