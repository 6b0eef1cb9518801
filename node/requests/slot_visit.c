#include "node/requests/slot_visit.h"

#include "node/core/long_hold.h"
#include "node/core/node.h"
#include "node/core/worker.h"
#include "node/os/clock.h"

#include <time.h>

/* Only a helper may wait: the transaction may need this worker. Workers see a slot that is held
 * only if the first transaction of all has begun during the command. */
static bool may_wait(struct slot_visit *visit, const struct slot *slot)
{
    const struct worker *worker = visit->call->worker;
    const uint64_t now_ms = clock_monotonic_ms();
    if (visit->ends_ms == 0 || long_hold_is_marked(slot)) {
        visit->ends_ms = now_ms + worker->node->config.proxy_timeout_ms;
    }
    return worker->is_helper && now_ms < visit->ends_ms && !atomic_load(&worker->node->stopping);
}

bool slot_visit_lock(struct slot_visit *visit, struct slot *slot)
{
    slot_lock(slot);
    while (TORC_UNLIKELY(slot_leads(slot) && !slot_serves(slot))) {
        slot_unlock(slot);
        if (!may_wait(visit, slot)) {
            reply_error(visit->call->reply,
                        "TRYAGAIN a transaction still has slot %u; the command has not seen it",
                        (unsigned)(slot - visit->call->worker->node->slots));
            return false;
        }
        nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
        slot_lock(slot);
    }
    return true;
}
