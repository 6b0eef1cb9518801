#include "node/search/query_work.h"

#include "base/error.h"
#include "node/commands/call.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/machine/request.h"

#define STEPS_PER_MS (6 * (int64_t)CALL_STEPS_MAX) /* a step of work.h is shorter than a call's */

static int64_t renew(void *context)
{
    const struct query_work *work = context;
    activity_advance(&work->thread->activity); /* a long query is not a stuck thread */
    const bool goes_on =
        clock_monotonic_ms() < work->until_ms && !atomic_load(&work->thread->node->stopping);
    return goes_on ? STEPS_PER_MS : 0;
}

void query_work_init(struct query_work *work, struct worker *thread, uint64_t until_ms)
{
    /* A helper looks at the clock at once: the query may have spent its time in the queue. */
    *work = (struct query_work){.work = thread->is_helper
                                            ? (struct work){.renew = renew, .context = work}
                                            : (struct work){.steps_left = STEPS_PER_MS},
                                .thread = thread,
                                .until_ms = until_ms};
}

const char *query_work_error(const struct query_work *work, int result)
{
    switch (result) {
    case TORC_ENOMEM:
        return work->thread->headroom.refused
                   ? "OOM there is no room for the result within 'maxmemory'"
                   : "ERR out of memory";
    case TORC_EAGAIN: return "TRYAGAIN a slot of the index cannot be read now";
    case TORC_ETOOBIG:
        return atomic_load(&work->thread->node->stopping) ? REQUEST_STOPPING
               : clock_monotonic_ms() >= work->until_ms   ? QUERY_TIMEOUT_ERROR
                                                          : "ERR the result is too large";
    default: return "ERR a message of another node about the query is malformed";
    }
}
