#include "node/config/event_classes.h"

#include <check.h>

static void expect_shown(const char *given, const char *shown)
{
    struct buf text = {0};
    ck_assert(event_classes_check(bytes_of(given)));
    event_classes_format(event_classes_parse(bytes_of(given)), &text);
    buf_append(&text, "", 1);
    ck_assert_str_eq(buf_head(&text), shown);
    buf_deinit(&text);
}

START_TEST(classes_are_shown_as_by_redis)
{
    expect_shown("", "");
    expect_shown("KEA", "AKE");
    expect_shown("Eg$lshzxetdK", "AKE");
    expect_shown("Eg$lshzxetK", "g$lshzxetKE");
    expect_shown("xE", "xE");
    expect_shown("Kl$", "$lK");
    expect_shown("mKnA", "AnKm");
    ck_assert(!event_classes_check(BYTES_LITERAL("KQ")));
    ck_assert(!event_classes_check(BYTES_LITERAL("K E")));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("config/event_classes");
    TCase *tests = tcase_create("event_classes");
    tcase_add_test(tests, classes_are_shown_as_by_redis);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
