#include "node/core/job_schedule.h"

#include "base/min_max.h"

#include <assert.h>

#define NEVER UINT64_MAX

static size_t count_jobs(const struct job *jobs)
{
    size_t count = 0;
    for (; jobs[count].name != NULL; count++) {
        assert((jobs[count].sliced_step != NULL) == (jobs[count].slice_us > 0));
        assert(jobs[count].step == NULL || jobs[count].sliced_step == NULL);
    }
    assert(count <= JOBS_MAX);
    return count;
}

/* Sets time aside for the hurried jobs that lead, or for those that do not. */
static void hand_out_time(struct tick *tick, size_t count, size_t first, bool to_leaders)
{
    for (size_t turn = 0; turn < count; turn++) {
        const size_t row = (first + turn) % count;
        const struct job *job = &tick->jobs[row];
        const bool leads = job->frees_memory || !tick->is_beyond_limit;
        if (job->slice_us == 0 || leads != to_leaders ||
            job_pace(job, tick->worker, tick->is_first_worker) != PACE_HURRIED) {
            continue;
        }
        if (tick->claimed_us == 0) {
            tick->schedule->first_claim = row + 1;
        }
        tick->claims_us[row] = (uint16_t)min_u64(job->slice_us, TICK_US - tick->claimed_us);
        tick->claimed_us += tick->claims_us[row];
    }
}

void tick_begin(struct tick *tick)
{
    const size_t count = count_jobs(tick->jobs);
    const size_t first = tick->schedule->first_claim;
    hand_out_time(tick, count, first, true);
    if (tick->is_beyond_limit) {
        hand_out_time(tick, count, first, false);
    }
}

/* The time between two steps of the job. It is asked anew, since an earlier job of this tick may
 * have given it work. */
static uint64_t interval_us(const struct tick *tick, const struct job *job)
{
    if (!job_has_step(job) || (job->workers == FIRST_WORKER && !tick->is_first_worker)) {
        return NEVER;
    }
    const enum job_pace pace = job_pace(job, tick->worker, tick->is_first_worker);
    const uint64_t asked_us = pace == PACE_NONE ? NEVER : pace == PACE_HURRIED ? 0 : pace;
    return min_u64(asked_us, job->pause_ms == 0 ? NEVER : job->pause_ms * UINT64_C(1000));
}

/* Ticks come a little late, so the next interval counts from when this step was due. Otherwise a
 * job would miss each tick that follows a later one. But it makes up for half an interval at most.
 */
static bool take_if_due(struct tick *tick, size_t row)
{
    const uint64_t interval = interval_us(tick, &tick->jobs[row]);
    uint64_t *was_due_us = &tick->schedule->was_due_us[row];
    if (tick->began_us - *was_due_us < interval) {
        return false;
    }
    *was_due_us = max_u64(*was_due_us + interval, tick->began_us - interval / 2);
    return true;
}

const struct job *tick_next(struct tick *tick, uint64_t now_us, uint64_t *deadline_us)
{
    while (tick->jobs[tick->next].name != NULL) {
        const size_t row = tick->next++;
        tick->claimed_us -= tick->claims_us[row];
        if (take_if_due(tick, row)) {
            /* It may use what later jobs have not claimed. Its own claim holds even after an
             * overrun, or a job that always overruns would starve all behind it. */
            const uint64_t end_us =
                max_u64(tick->began_us + TICK_US - tick->claimed_us, now_us + tick->claims_us[row]);
            *deadline_us = min_u64(now_us + tick->jobs[row].slice_us, end_us);
            return &tick->jobs[row];
        }
    }
    return NULL;
}
