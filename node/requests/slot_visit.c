#include "node/requests/slot_visit.h"

#include "node/core/helpers.h"
#include "node/core/long_hold.h"
#include "node/core/node.h"
#include "node/core/worker.h"
#include "node/os/clock.h"

#include <assert.h>

#define LOCK_SLEEP_NS 20000

/* The only function that blocks on a slot. */
static void wait_for_slot(struct worker *helper, struct slot *slot)
{
    assert(helper->is_helper);
    activity_advance(&helper->activity);
    while (!slot_try_lock(slot)) {
        helpers_sleep(helper, LOCK_SLEEP_NS); /* a script may have it for any time */
    }
}

bool slot_lock_or_defer(struct call *call, struct slot *slot)
{
    if (call->worker->is_helper) {
        wait_for_slot(call->worker, slot);
        return true;
    }
    /* A task that has not begun yet comes first: it may be a request of the same client. */
    const bool locked = !slot_is_busy(slot) && slot_try_lock(slot);
    call->outcome = locked ? CALL_REPLIED : CALL_TAKES_LONG;
    return locked;
}

/* Waits a moment for the transaction that has the slot. False: the command must end. */
static bool wait_for_transaction(struct slot_visit *visit, const struct slot *slot)
{
    struct call *call = visit->call;
    const struct node *node = call->worker->node;
    if (!call->worker->is_helper) {
        call->outcome = CALL_TAKES_LONG; /* the transaction may need this worker */
        return false;
    }
    const uint64_t now_ms = clock_monotonic_ms();
    if (visit->ends_ms == 0 || long_hold_is_marked(slot)) {
        visit->ends_ms = now_ms + node->config.proxy_timeout_ms;
    }
    if (now_ms >= visit->ends_ms || atomic_load(&node->stopping)) {
        reply_error(call->reply,
                    "TRYAGAIN a transaction still has slot %u; the command has not seen it",
                    (unsigned)(slot - node->slots));
        return false;
    }
    helpers_sleep(call->worker, 1000000);
    return true;
}

bool slot_visit_lock(struct slot_visit *visit, struct slot *slot)
{
    while (slot_lock_or_defer(visit->call, slot)) {
        if (TORC_LIKELY(!slot_leads(slot) || slot_serves(slot))) {
            slot_advance_clock(slot, visit->call->now_us); /* it takes expired keys for gone */
            return true;
        }
        slot_unlock(slot);
        if (!wait_for_transaction(visit, slot)) {
            break;
        }
    }
    return false;
}
