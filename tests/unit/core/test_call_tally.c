#include "node/core/call_tally.h"

#include "node/core/worker.h"

#include <check.h>
#include <stdlib.h>

#define WRONG_TYPE BYTES_LITERAL("-WRONGTYPE of a key\r\n")

static const struct command get = {.name = "get", .number = 1};
static const struct command incr = {.name = "incr", .number = 2};

static struct worker *create_worker(void)
{
    struct worker *worker = calloc(1, sizeof(*worker));
    ck_assert_ptr_nonnull(worker);
    worker->node = calloc(1, sizeof(*worker->node));
    ck_assert_ptr_nonnull(worker->node);
    return worker;
}

static void destroy_worker(struct worker *worker)
{
    call_tally_deinit(&worker->tally);
    command_stats_deinit(&worker->command_stats);
    free(worker->node);
    free(worker);
}

START_TEST(test_only_what_is_committed_counts)
{
    struct worker *worker = create_worker();
    struct call_tally *tally = &worker->tally;
    const struct command_stats *stats = &worker->command_stats;
    unsigned timed = 0;
    call_tally_called(tally, &incr, 5);
    call_tally_failed(tally, &incr, WRONG_TYPE);
    call_tally_show(tally, 0, &get, &BYTES_LITERAL("GET"), 1);
    call_tally_reset(tally);
    for (unsigned i = 0; i < 1000; i++) {
        const bool is_due = call_tally_is_due(tally, &get);
        timed += is_due;
        call_tally_called(tally, &get, is_due ? 70 : 0);
    }
    call_tally_commit(tally, worker);
    call_tally_commit(tally, worker);
    ck_assert_uint_le(timed, 20);
    ck_assert_uint_eq(stats->counts[get.number].calls, 1000);
    ck_assert_uint_eq(stats->cost[get.number]->time_ns, 70000);
    ck_assert_uint_eq(stats->counts[incr.number].calls, 0);
    ck_assert_uint_eq(worker->stats.error_replies, 0);
    destroy_worker(worker);
}
END_TEST

/* Hot keys are estimated from the weight of a timed call. */
START_TEST(test_other_calls_are_sampled_as_before)
{
    struct worker *worker = create_worker();
    for (unsigned i = 0; i < 1000; i++) {
        call_tally_called(&worker->tally, &get, 0);
    }
    call_tally_commit(&worker->tally, worker);
    ck_assert(command_stats_due(&worker->command_stats, &get));
    ck_assert_uint_eq(command_stats_time(&worker->command_stats, &get, 50, false), 1);
    destroy_worker(worker);
}
END_TEST

/* As over slots: the round has the error, and the plan the script's reply. */
START_TEST(test_an_error_that_a_script_passes_on_counts_once)
{
    const struct command eval = {.name = "eval", .number = 3};
    const struct bytes reply = _i == 0 ? WRONG_TYPE : BYTES_LITERAL("-OWN error\r\n");
    struct worker *worker = create_worker();
    struct call_tally script = {0};
    call_tally_failed(&worker->tally, &incr, WRONG_TYPE);
    call_tally_called(&script, &incr, 0);
    call_tally_note_reply(&script, WRONG_TYPE);
    call_tally_end_script(&script, reply);
    call_tally_move(&worker->tally, &script);
    call_tally_failed(&worker->tally, &eval, reply);
    call_tally_commit(&worker->tally, worker);
    ck_assert_str_eq(worker->command_stats.errors[0].name, "WRONGTYPE");
    ck_assert_uint_eq(worker->command_stats.errors[0].count, 1);
    ck_assert_uint_eq(worker->stats.error_replies, _i == 0 ? 1 : 2);
    ck_assert_uint_eq(worker->command_stats.cost[incr.number]->failed, 1);
    call_tally_deinit(&script);
    destroy_worker(worker);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("call_tally");
    TCase *tests = tcase_create("all");
    tcase_add_test(tests, test_only_what_is_committed_counts);
    tcase_add_test(tests, test_other_calls_are_sampled_as_before);
    tcase_add_loop_test(tests, test_an_error_that_a_script_passes_on_counts_once, 0, 2);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
