#include "ring/feature_level.h"

#include <check.h>
#include <stdlib.h>

START_TEST(what_is_written_is_read)
{
    char text[32];
    feature_level_write(text, sizeof(text), 10);
    ck_assert_str_eq(text, "+level.10");
    ck_assert_uint_eq(feature_level_read(text), 10);
    feature_level_write(text, sizeof(text), UINT16_MAX);
    ck_assert_uint_eq(feature_level_read(text), UINT16_MAX);
}
END_TEST

START_TEST(a_later_release_may_say_more)
{
    ck_assert_uint_eq(feature_level_read("2.0.0+level.12.build.7"), 12);
    ck_assert_uint_eq(feature_level_read("2.0.0-beta+level.3."), 3);
}
END_TEST

START_TEST(every_other_text_means_level_0)
{
    static const char *const texts[] = {
        "",
        "+",
        "0.1.0",
        "0.1.0+",
        "0.1.0+level",
        "0.1.0+level.",
        "0.1.0+level.x",
        "0.1.0+level.1x",
        "0.1.0+level.1-2",
        "0.1.0+level.-1",
        "0.1.0+level. 1",
        "0.1.0+levels.1",
        "0.1.0+Level.1",
        "0.1.0 level.1",
        "0.1.0+build.7+level.1",
        "0.1.0+level.65536",
        "0.1.0+level.99999999999999999",
    };
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        ck_assert_msg(feature_level_read(texts[i]) == 0, "'%s'", texts[i]);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("feature_level");
    TCase *tests = tcase_create("core");
    tcase_add_test(tests, what_is_written_is_read);
    tcase_add_test(tests, a_later_release_may_say_more);
    tcase_add_test(tests, every_other_text_means_level_0);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
