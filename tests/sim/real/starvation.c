/* Checks in every run that no background job starves. It keeps its own account of when each job has
 * run, and does not trust the schedule's. */
#include "node/core/job_schedule.h"
#include "node/core/worker.h"
#include "tests/sim/real/host.h"
#include "tests/sim/real/planted.h"

#include <string.h>

/* Another thread may make a job due just after its turn, or for a moment before it. */
#define MISSED_TICKS_MAX 8

struct job_account {
    uint64_t ran_us;
    unsigned missed_ticks; /* in a row, which began while the job was due */
};

static struct job_account accounts[HOSTS][WORKERS_MAX][JOBS_MAX];

static struct job_account *accounts_of(const struct tick *tick)
{
    return accounts[host_self()->index][tick->worker->index];
}

static bool is_due(const struct tick *tick, const struct job *job, uint64_t ran_us)
{
    if (!job_has_step(job) || (job->workers == FIRST_WORKER && tick->worker->index != 0)) {
        return false;
    }
    const uint64_t waited_us = tick->began_us - ran_us;
    const enum job_pace pace = job->pace == NULL ? PACE_NONE : job->pace(tick->worker);
    return (pace != PACE_NONE && waited_us >= pace) ||
           (job->pause_ms != 0 && waited_us >= job->pause_ms * MS);
}

void __real_tick_begin(struct tick *tick);
REPLACE(void, tick_begin, struct tick *tick)
{
    struct job_account *account = accounts_of(tick);
    const bool is_new_worker = tick->schedule->was_due_us[0] == 0;
    if (is_new_worker) {
        memset(account, 0, JOBS_MAX * sizeof(*account));
    }
    for (const struct job *job = tick->jobs; job->name != NULL; job++, account++) {
        if (account->missed_ticks >= MISSED_TICKS_MAX) {
            fail("starvation", "worker %u of %s has skipped the due job '%s' in %u ticks",
                 tick->worker->index, host_self()->name, job->name, account->missed_ticks);
        }
        account->missed_ticks = is_due(tick, job, account->ran_us) ? account->missed_ticks + 1 : 0;
    }
    __real_tick_begin(tick);
}

static bool has_hurried_jobs(const struct tick *tick)
{
    uint32_t claimed_us = 0;
    for (size_t row = 0; row < JOBS_MAX; row++) {
        claimed_us += tick->claims_us[row];
    }
    return claimed_us > 0;
}

const struct job *__real_tick_next(struct tick *tick, uint64_t now_us, uint64_t *deadline_us);
REPLACE(const struct job *, tick_next, struct tick *tick, uint64_t now_us, uint64_t *deadline_us)
{
    size_t passed_row = tick->next;
    const struct job *job = __real_tick_next(tick, now_us, deadline_us);
    while (is_planted(HURRIED_ALONE) && job != NULL && job->pace == NULL &&
           has_hurried_jobs(tick)) {
        job = __real_tick_next(tick, now_us, deadline_us);
    }
    /* An earlier job of this tick may have ended the need for a later one. */
    for (; passed_row < tick->next; passed_row++) {
        struct job_account *account = &accounts_of(tick)[passed_row];
        if (account->missed_ticks > 0 && !is_due(tick, &tick->jobs[passed_row], account->ran_us)) {
            account->missed_ticks = 0;
        }
    }
    if (job != NULL) {
        accounts_of(tick)[job - tick->jobs] = (struct job_account){.ran_us = tick->began_us};
    }
    return job;
}
