#include "base/bytes.h"

#include <check.h>

START_TEST(texts_are_compared)
{
    ck_assert(bytes_equal((struct bytes){NULL, 0}, BYTES_LITERAL("")));
    ck_assert(!bytes_equal(BYTES_LITERAL("a"), BYTES_LITERAL("ab")));
    ck_assert(!bytes_equal(BYTES_LITERAL("a\0b"), BYTES_LITERAL("a\0c")));
    ck_assert_int_eq(bytes_compare((struct bytes){NULL, 0}, BYTES_LITERAL("")), 0);
    ck_assert_int_lt(bytes_compare(BYTES_LITERAL("a"), BYTES_LITERAL("ab")), 0);
    ck_assert_int_gt(bytes_compare(BYTES_LITERAL("b"), BYTES_LITERAL("ab")), 0);
    ck_assert_int_gt(bytes_compare(BYTES_LITERAL("\xff"), BYTES_LITERAL("a")), 0);
    ck_assert(bytes_equal_nocase(BYTES_LITERAL("GeT"), "get"));
    ck_assert(!bytes_equal_nocase(BYTES_LITERAL("GET"), "gets"));
    ck_assert(!bytes_equal_nocase(BYTES_LITERAL("GETS"), "get"));
    ck_assert(!bytes_equal_nocase(BYTES_LITERAL("get\0"), "get"));
    ck_assert(!bytes_equal_nocase(BYTES_LITERAL("@"), "`"));
    ck_assert(bytes_equal_nocase((struct bytes){NULL, 0}, ""));
}
END_TEST

START_TEST(the_front_of_a_text_is_left_out)
{
    const struct bytes text = BYTES_LITERAL("abc");
    ck_assert(bytes_equal(bytes_after(text, 0), text));
    ck_assert(bytes_equal(bytes_after(text, 2), BYTES_LITERAL("c")));
    ck_assert_uint_eq(bytes_after(text, 3).size, 0);
    ck_assert_ptr_eq(bytes_after(text, 3).data, text.data + 3);
    ck_assert_ptr_null(bytes_after((struct bytes){NULL, 0}, 0).data);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("bytes");
    TCase *tcase = tcase_create("bytes");
    tcase_add_test(tcase, texts_are_compared);
    tcase_add_test(tcase, the_front_of_a_text_is_left_out);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
