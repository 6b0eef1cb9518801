/* Why a change that was proposed does not begin. */
#include "client/ring/model/holdup.h"
#include "tests/unit/client/support/made.h"

#include <check.h>
#include <stdio.h>
#include <string.h>

static struct view *view;
static struct summary summary;

/* Nodes 1 and 2 of three vote, and node 3; all have carried out view 3. */
static void begin(void)
{
    struct view *made = made_view(3, 3, 2, 0);
    view = view_clone(made);
    view_release(made);
    for (size_t i = 0; i < 3; i++) {
        view->voters[view->voter_count++] = view->nodes[i].id;
    }
    ck_assert_int_eq(view_seal(view), 0);
    ck_assert_int_eq(summary_init(&summary, view), 0);
    for (size_t i = 0; i < 3; i++) {
        info_read(&summary.nodes[i].info,
                  BYTES_LITERAL("used_memory:1\r\nepoch:3\r\nepoch_carried_out:3\r\n"));
    }
}

static void expect(const char *text)
{
    char why[HOLDUP_SIZE];
    ck_assert_int_eq(summary_judge(&summary), 0);
    holdup_describe(&summary, why);
    ck_assert_str_eq(why, text);
}

static void end(void)
{
    summary_deinit(&summary);
    view_release(view);
}

START_TEST(nothing_to_be_seen)
{
    begin();
    expect("");
    info_read(&summary.nodes[1].info, BYTES_LITERAL("used_memory:1\r\nepoch:3\r\n"));
    expect(""); /* an older node */
    end();
}
END_TEST

START_TEST(a_node_that_does_not_answer)
{
    begin();
    info_read(&summary.nodes[1].info, BYTES_LITERAL(""));
    expect("it waits for node 02ab0000 (n2:7002), which does not answer");
    info_read(&summary.nodes[2].info, BYTES_LITERAL(""));
    expect("no majority of the voters answers");
    end();
}
END_TEST

START_TEST(a_node_that_has_not_carried_out_the_view)
{
    begin();
    summary.nodes[2].info.carried_out_epoch = 2;
    expect("it waits for node 03ab0000 (n3:7003), which is still taking slots over, or filling its "
           "replicas");
    end();
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("ring_holdup");
    tcase_add_test(tests, nothing_to_be_seen);
    tcase_add_test(tests, a_node_that_does_not_answer);
    tcase_add_test(tests, a_node_that_has_not_carried_out_the_view);
    Suite *suite = suite_create("client/ring_holdup");
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
