/* The schedule of background jobs, with made-up jobs and a clock that only their steps move. */
#include "node/core/job_schedule.h"

#include <check.h>

#define START_US 5000000
#define SECOND_US 1000000

enum { FIRST, SECOND, THIRD, PLAIN, ROWS };

static struct job jobs[ROWS + 1];
static struct job_schedule schedule;
static uint64_t now_us;
static bool is_first_worker, is_beyond_limit;

static struct {
    enum job_pace pace;
    bool has_work;       /* a sliced step goes on until its deadline */
    uint64_t overrun_us; /* and then for so long */
    unsigned steps;
    uint64_t used_us;
} state[ROWS];

static enum job_pace first_pace(const struct worker *worker)
{
    (void)worker;
    return state[FIRST].pace;
}

static enum job_pace second_pace(const struct worker *worker)
{
    (void)worker;
    return state[SECOND].pace;
}

static enum job_pace third_pace(const struct worker *worker)
{
    (void)worker;
    return state[THIRD].pace;
}

static void unused_step(struct worker *worker, uint64_t now_ms)
{
    (void)worker;
    (void)now_ms;
    ck_abort_msg("the schedule runs no step itself");
}

static void unused_sliced_step(struct worker *worker, uint64_t now_ms, uint64_t deadline_us)
{
    (void)deadline_us;
    unused_step(worker, now_ms);
}

static void setup(void)
{
    enum job_pace (*const paces[])(const struct worker *) = {first_pace, second_pace, third_pace};
    for (size_t row = FIRST; row <= THIRD; row++) {
        jobs[row] = (struct job){.name = "sliced",
                                 .pace = paces[row],
                                 .sliced_step = unused_sliced_step,
                                 .slice_us = 450};
        state[row].pace = PACE_NONE;
        state[row].has_work = true;
    }
    jobs[PLAIN] = (struct job){.name = "plain", .pause_ms = 100, .step = unused_step};
    now_us = START_US;
    is_first_worker = true;
}

static void take_step(size_t row, uint64_t deadline_us)
{
    const bool goes_on = state[row].has_work && deadline_us > now_us;
    const uint64_t time_us = (goes_on ? deadline_us - now_us : 0) + state[row].overrun_us;
    state[row].steps++;
    state[row].used_us += time_us;
    now_us += time_us;
}

/* Returns how long the tick took. */
static uint64_t run_tick(void)
{
    struct tick tick = {.jobs = jobs,
                        .schedule = &schedule,
                        .is_first_worker = is_first_worker,
                        .is_beyond_limit = is_beyond_limit,
                        .began_us = now_us};
    tick_begin(&tick);
    uint64_t deadline_us = 0;
    const struct job *previous = NULL;
    for (const struct job *job; (job = tick_next(&tick, now_us, &deadline_us)) != NULL;) {
        ck_assert(previous == NULL || previous < job); /* always in the order of the table */
        previous = job;
        take_step((size_t)(job - jobs), deadline_us);
    }
    return now_us - tick.began_us;
}

/* Returns the number of ticks. As with libev, a long tick delays only the next one. */
static unsigned tick_for(uint64_t time_us, uint64_t every_us)
{
    const uint64_t end_us = now_us + time_us;
    unsigned count = 0;
    for (uint64_t due_us = now_us; now_us < end_us; count++) {
        (void)run_tick();
        due_us += every_us;
        now_us = due_us > now_us ? due_us : now_us;
    }
    return count;
}

static void hurry_all(void)
{
    state[FIRST].pace = state[SECOND].pace = state[THIRD].pace = PACE_HURRIED;
}

START_TEST(a_job_keeps_its_own_pace_beside_a_hurried_one)
{
    state[FIRST].pace = PACE_HURRIED;
    state[SECOND].pace = PACE_BUSY;
    const unsigned ticks = tick_for(SECOND_US, PACE_HURRIED);
    ck_assert_uint_eq(state[FIRST].steps, ticks);
    ck_assert_uint_ge(state[SECOND].steps, 100);
    ck_assert_uint_le(state[SECOND].steps, 101);
    ck_assert_uint_ge(state[PLAIN].steps, 10);
    ck_assert_uint_le(state[PLAIN].steps, 11);
    ck_assert_uint_eq(state[THIRD].steps, 0); /* it has no pause, and does not ask */
}
END_TEST

START_TEST(the_shorter_of_pause_and_pace_counts)
{
    jobs[FIRST].pause_ms = 10;
    state[FIRST].pace = PACE_IDLE;
    jobs[SECOND].pause_ms = 1000;
    state[SECOND].pace = PACE_BUSY;
    const unsigned ticks = tick_for(SECOND_US, PACE_BUSY);
    ck_assert_uint_eq(state[FIRST].steps, ticks);
    ck_assert_uint_eq(state[SECOND].steps, ticks);
}
END_TEST

START_TEST(a_job_misses_no_tick_that_follows_a_late_one)
{
    state[FIRST].pace = PACE_BUSY;
    for (unsigned i = 0; i < 100; i++) {
        now_us = START_US + i * (uint64_t)PACE_BUSY + (i % 2 == 0 ? 3000 : 0);
        (void)run_tick();
    }
    ck_assert_uint_eq(state[FIRST].steps, 100);
}
END_TEST

START_TEST(a_job_does_not_make_up_for_a_long_stall)
{
    (void)run_tick();
    now_us += 60 * (uint64_t)SECOND_US;
    (void)tick_for(40000, PACE_HURRIED);
    ck_assert_uint_eq(state[PLAIN].steps, 2);
}
END_TEST

START_TEST(other_workers_leave_the_jobs_of_the_first_alone)
{
    hurry_all();
    jobs[FIRST].workers = jobs[PLAIN].workers = FIRST_WORKER;
    is_first_worker = false;
    (void)run_tick();
    ck_assert_uint_eq(state[FIRST].steps + state[PLAIN].steps, 0);
    ck_assert_uint_eq(state[SECOND].used_us, 450);
    ck_assert_uint_eq(state[THIRD].used_us, 450);
}
END_TEST

START_TEST(a_job_alone_gets_its_slice_and_no_more)
{
    state[THIRD].pace = _i == 0 ? PACE_HURRIED : PACE_BUSY;
    ck_assert_uint_eq(run_tick(), 450);
}
END_TEST

START_TEST(hurried_jobs_share_a_tick_and_take_turns)
{
    hurry_all();
    for (unsigned i = 0; i < 3; i++) {
        ck_assert_uint_eq(run_tick(), TICK_US);
    }
    for (size_t row = FIRST; row <= THIRD; row++) {
        ck_assert_uint_eq(state[row].steps, 3);
        ck_assert_uint_eq(state[row].used_us, TICK_US);
    }
}
END_TEST

START_TEST(a_hurried_job_is_served_before_earlier_rows)
{
    state[FIRST].pace = state[SECOND].pace = PACE_BUSY;
    state[THIRD].pace = PACE_HURRIED;
    is_beyond_limit = _i == 1; /* then too, though it frees no memory */
    ck_assert_uint_eq(run_tick(), TICK_US);
    ck_assert_uint_eq(state[THIRD].used_us, 450);
}
END_TEST

START_TEST(a_job_gets_the_time_that_an_earlier_one_leaves)
{
    hurry_all();
    state[FIRST].has_work = false;
    (void)run_tick();
    ck_assert_uint_eq(state[SECOND].used_us, 450);
    ck_assert_uint_eq(state[THIRD].used_us, 450);
}
END_TEST

START_TEST(beyond_the_limit_the_jobs_that_free_memory_lead)
{
    hurry_all();
    jobs[SECOND].frees_memory = jobs[THIRD].frees_memory = true;
    is_beyond_limit = true;
    for (unsigned i = 0; i < 10; i++) {
        (void)run_tick();
    }
    ck_assert_uint_eq(state[FIRST].steps, 10);
    ck_assert_uint_eq(state[FIRST].used_us, 1000);
    ck_assert_uint_eq(state[SECOND].used_us, 4500);
    ck_assert_uint_eq(state[THIRD].used_us, 4500);
}
END_TEST

START_TEST(an_overrun_costs_no_job_its_step_and_no_hurried_job_its_time)
{
    state[FIRST].pace = state[THIRD].pace = PACE_HURRIED;
    state[FIRST].overrun_us = 50000;
    state[SECOND].pace = PACE_BUSY;
    (void)run_tick();
    ck_assert_uint_eq(state[SECOND].steps, 1);
    ck_assert_uint_eq(state[SECOND].used_us, 0);
    ck_assert_uint_eq(state[THIRD].used_us, 450);
    ck_assert_uint_eq(state[PLAIN].steps, 1);
}
END_TEST

START_TEST(a_job_runs_in_the_tick_in_which_an_earlier_one_gives_it_work)
{
    state[FIRST].pace = PACE_BUSY;
    struct tick tick = {.jobs = jobs, .schedule = &schedule, .began_us = now_us};
    uint64_t deadline_us = 0;
    tick_begin(&tick);
    ck_assert_ptr_eq(tick_next(&tick, now_us, &deadline_us), &jobs[FIRST]);
    state[SECOND].pace = PACE_HURRIED;
    ck_assert_ptr_eq(tick_next(&tick, now_us, &deadline_us), &jobs[SECOND]);
    ck_assert_uint_eq(deadline_us, now_us + 450);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("job_schedule");
    TCase *tcase = tcase_create("core");
    tcase_add_checked_fixture(tcase, setup, NULL);
    tcase_add_test(tcase, a_job_keeps_its_own_pace_beside_a_hurried_one);
    tcase_add_test(tcase, the_shorter_of_pause_and_pace_counts);
    tcase_add_test(tcase, a_job_misses_no_tick_that_follows_a_late_one);
    tcase_add_test(tcase, a_job_does_not_make_up_for_a_long_stall);
    tcase_add_test(tcase, other_workers_leave_the_jobs_of_the_first_alone);
    tcase_add_loop_test(tcase, a_job_alone_gets_its_slice_and_no_more, 0, 2);
    tcase_add_test(tcase, hurried_jobs_share_a_tick_and_take_turns);
    tcase_add_loop_test(tcase, a_hurried_job_is_served_before_earlier_rows, 0, 2);
    tcase_add_test(tcase, a_job_gets_the_time_that_an_earlier_one_leaves);
    tcase_add_test(tcase, beyond_the_limit_the_jobs_that_free_memory_lead);
    tcase_add_test(tcase, an_overrun_costs_no_job_its_step_and_no_hurried_job_its_time);
    tcase_add_test(tcase, a_job_runs_in_the_tick_in_which_an_earlier_one_gives_it_work);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
