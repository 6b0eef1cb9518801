/* The setting pipeline-order, of the cluster and of a connection. */
#include "tests/unit/node/support/command_fixture.h"

START_TEST(test_pipeline_order)
{
    struct fixture *fixture = fixture_create();
    EXPECT("CLIENT PIPELINE-ORDER", "$6\r\nranked\r\n");
    EXPECT("CLIENT PIPELINE-ORDER Strict", "+OK\r\n");
    EXPECT("CLIENT PIPELINE-ORDER", "$6\r\nstrict\r\n");
    expect_part(fixture, "CLIENT PIPELINE-ORDER loose", "-ERR CLIENT PIPELINE-ORDER takes one of");
    expect_part(fixture, "CLIENT PIPELINE-ORDER ranked 1", "-ERR CLIENT PIPELINE-ORDER takes one");
    EXPECT("RESET", "+RESET\r\n");
    EXPECT("CLIENT PIPELINE-ORDER", "$6\r\nranked\r\n");

    EXPECT("CONFIG SET pipeline-order strict", "+OK\r\n");
    EXPECT("CLIENT PIPELINE-ORDER", "$6\r\nstrict\r\n");
    EXPECT("CLIENT PIPELINE-ORDER ranked", "+OK\r\n");
    EXPECT("CLIENT PIPELINE-ORDER", "$6\r\nranked\r\n");
    EXPECT("CLIENT PIPELINE-ORDER default", "+OK\r\n");
    EXPECT("CLIENT PIPELINE-ORDER", "$6\r\nstrict\r\n");
    expect_part(fixture, "CONFIG SET pipeline-order default", "-ERR CONFIG SET failed");
    fixture_destroy(fixture);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("pipeline_order");
    TCase *tests = tcase_create("all");
    tcase_add_test(tests, test_pipeline_order);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
