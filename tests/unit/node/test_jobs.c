/* The node's table of background jobs, and how the loop times their steps. */
#include "node/jobs.h"

#include "base/error.h"
#include "node/observe/observe.h"
#include "node/os/clock.h"
#include "tests/unit/node/support/fake_node.h"

#include <check.h>
#include <string.h>

#define OVERRUN_US 3000

static struct fake_node *fake;

static void setup(void)
{
    fake = fake_node_create();
    ck_assert_int_eq(observe_create(&fake->node), TORC_OK);
}

static void teardown(void)
{
    observe_destroy(&fake->node);
    fake_node_destroy(fake);
}

START_TEST(each_row_is_sound)
{
    for (const struct job *job = node_jobs; job->name != NULL; job++) {
        ck_assert_msg(job->pace != NULL || job->pause_ms != 0, "%s never runs", job->name);
        ck_assert_msg(job->slice_us <= PACE_HURRIED * 2 / 3, "%s leaves clients too little",
                      job->name);
        ck_assert_uint_eq(strspn(job->name, "abcdefghijklmnopqrstuvwxyz_"), strlen(job->name));
        for (const struct job *earlier = node_jobs; earlier < job; earlier++) {
            ck_assert_str_ne(earlier->name, job->name);
        }
    }
}
END_TEST

START_TEST(latency_knows_the_event_of_each_row)
{
    bool is_used[SPIKE_EVENTS] = {false};
    for (const struct job *job = node_jobs; job->name != NULL; job++) {
        if (job->latency_event != NULL) {
            const enum spike_event event = spike_event_find(bytes_of(job->latency_event));
            ck_assert_int_lt(event, SPIKE_EVENTS);
            is_used[event] = true;
        }
    }
    ck_assert(is_used[SPIKE_EXPIRE_CYCLE]);
    ck_assert(is_used[SPIKE_EVICTION_CYCLE]);
    ck_assert(is_used[SPIKE_DEFRAG_CYCLE]);
}
END_TEST

static enum job_pace hurried(const struct worker *worker)
{
    (void)worker;
    return PACE_HURRIED;
}

static void overrun(struct worker *worker, uint64_t now_ms, uint64_t deadline_us)
{
    (void)worker;
    (void)now_ms;
    (void)deadline_us;
    const struct timespec time = {.tv_nsec = OVERRUN_US * 1000L};
    ck_assert_int_eq(nanosleep(&time, NULL), 0);
}

START_TEST(the_loop_times_each_step)
{
    static const struct job jobs[] = {
        {.name = "idle", .sliced_step = overrun, .slice_us = 1, .latency_event = "expire-cycle"},
        {.name = "slow",
         .pace = hurried,
         .sliced_step = overrun,
         .slice_us = 1,
         .latency_event = "eviction-cycle"},
        {0}};
    struct node *node = &fake->node;
    const struct spikes *spikes = node->observe->spikes;
    node->jobs = jobs;
    worker_run_jobs(&fake->worker);
    ck_assert_uint_eq(spikes[SPIKE_EVICTION_CYCLE].count, 0); /* there is no threshold yet */
    atomic_store(&node->config.spike_threshold_ms, OVERRUN_US / 1000);
    worker_run_jobs(&fake->worker);

    const struct worker_stats *stats = &fake->worker.stats;
    ck_assert_uint_eq(stat_read(&stats->job_calls[0]), 0);
    ck_assert_uint_eq(stat_read(&stats->job_calls[1]), 2);
    ck_assert_uint_ge(stat_read(&node->job_longest_us[1]), OVERRUN_US);
    ck_assert_uint_ge(stat_read(&stats->job_us[1]),
                      stat_read(&node->job_longest_us[1]) + OVERRUN_US);
    ck_assert_uint_eq(spikes[SPIKE_EXPIRE_CYCLE].count, 0);
    ck_assert_uint_ge(spikes[SPIKE_EVICTION_CYCLE].worst_ms, OVERRUN_US / 1000);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("jobs");
    TCase *tcase = tcase_create("core");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, each_row_is_sound);
    tcase_add_test(tcase, latency_knows_the_event_of_each_row);
    tcase_add_test(tcase, the_loop_times_each_step);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
