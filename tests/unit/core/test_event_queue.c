/* Keyspace events on their way from a thread to its node's queue. */
#include "node/core/event_queue.h"
#include "node/core/node.h"
#include "node/core/worker.h"

#include <check.h>
#include <signal.h>

static struct node node;
static struct worker worker = {.node = &node};

/* The buffer takes nothing more, so all later events would be lost without a word. */
START_TEST(test_no_memory_for_the_first_event_stops_the_node)
{
    worker.new_events.messages.failed = true;
    event_queue_add(&worker);
    ck_abort_msg("the node goes on");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("event_queue");
    TCase *tests = tcase_create("all");
    tcase_add_test_raise_signal(tests, test_no_memory_for_the_first_event_stops_the_node, SIGABRT);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
