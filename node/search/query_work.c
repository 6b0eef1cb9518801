#include "node/search/query_work.h"

#include "base/error.h"
#include "node/commands/call.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/machine/request.h"
#include "node/search/marks.h"

#define STEPS_PER_MS (6 * (int64_t)CALL_STEPS_MAX) /* a step of work.h is shorter than a call's */
#define EVICTED_SHARE 16                           /* of --memory */
#define GAVE_WAY_ERROR "ERR the search has kept writes waiting for too long: narrow the query"

static bool must_give_way(struct query_work *work, uint64_t now_ms)
{
    if (work->locked == NULL || !marks_are_crowded(work->locked)) {
        work->crowded_ms = 0;
    } else if (work->crowded_ms == 0) {
        work->crowded_ms = now_ms;
    } else if (now_ms - work->crowded_ms >= request_timeout_ms(work->thread) / 2) {
        work->gives_way = true;
    }
    return work->gives_way;
}

static int64_t renew(void *context)
{
    struct query_work *work = context;
    const uint64_t now_ms = clock_monotonic_ms();
    activity_advance(&work->thread->activity); /* a long query is not a stuck thread */
    const bool goes_on = now_ms < work->until_ms && !must_give_way(work, now_ms) &&
                         !atomic_load(&work->thread->node->stopping);
    return goes_on ? STEPS_PER_MS : 0;
}

static uint64_t room_for_result(const struct node *node)
{
    const uint64_t limit = ledger_mark(node, MARK_LIMIT);
    const int64_t unused = ledger_free(node);
    return limit == 0 ? UINT64_MAX : (unused > 0 ? (uint64_t)unused : 0) + limit / EVICTED_SHARE;
}

void query_work_init(struct query_work *work, struct worker *thread, uint64_t until_ms)
{
    /* A helper looks at the clock at once: the query may have spent its time in the queue. */
    *work = (struct query_work){.work = thread->is_helper
                                            ? (struct work){.renew = renew, .context = work}
                                            : (struct work){.steps_left = STEPS_PER_MS},
                                .thread = thread,
                                .until_ms = until_ms,
                                .room_left = room_for_result(thread->node)};
}

bool query_work_could_hold(struct query_work *work, size_t size)
{
    struct worker *thread = work->thread;
    if (!thread->is_helper) {
        return true; /* its work runs out before that matters */
    }
    const bool fits = size <= work->room_left && headroom_is_possible(thread, size, 0);
    thread->headroom.refused = !fits;
    return fits;
}

bool query_work_await_room(struct query_work *work, size_t size)
{
    if (work->thread->is_helper && size > work->room_left) {
        work->thread->headroom.refused = true;
    }
    work->room_left -= size < work->room_left ? size : work->room_left;
    return headroom_await(work->thread, size, 0);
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
               : work->gives_way                          ? GAVE_WAY_ERROR
               : clock_monotonic_ms() >= work->until_ms   ? QUERY_TIMEOUT_ERROR
                                                          : "ERR the result is too large";
    default: return "ERR a message of another node about the query is malformed";
    }
}
