#include "node/control/health/lease_log.h"

#include "node/control/thread/control_thread.h"
#include "node/core/node.h"
#include "node/os/clock.h"
#include "ring/quorum/quorum.h"

#include <assert.h>
#include <stdio.h>

/* Shares of a lease */
#define GAP_SHARE 8   /* a shorter gap is not logged; clients are sent away after twice as long */
#define STALL_SHARE 2 /* a shorter delay would have left the time to renew the lease */

static void warn(const struct lease_log *log, const struct view *view, const struct view_node *self)
{
    char why[120];
    if (log->stood_ms > view->lease_ms / STALL_SHARE) {
        snprintf(why, sizeof(why),
                 "it stood still for %.1f s. Check the machine for swapping and lack of CPU",
                 (double)log->stood_ms / 1000);
    } else if (self->trouble.set_aside) {
        /* Its lease ends before it hears of the view that excludes it. */
        snprintf(why, sizeof(why), "it is set aside. It returns by itself when it is well");
    } else if (self->status == NODE_UP && quorum_is_in_touch(log->thread->quorum)) {
        snprintf(why, sizeof(why),
                 "the voters answer, but do not renew it. If that lasts, run torc-ring status");
    } else {
        snprintf(why, sizeof(why), "%s",
                 self->status == NODE_UP
                     ? "no majority of the voters answers. Check them and the network"
                     : "the voters have taken it for down. It comes back by itself if it can");
    }
    log_own_event(&log->thread->node->log, LOG_EVENT_LEASE, LOG_WARNING,
                  "this node has lost its lease, and does not serve: %s", why);
}

void lease_log_tick(struct lease_log *log, uint64_t slept_ms)
{
    assert(control_thread_is_current(log->thread));
    struct node *node = log->thread->node;
    const uint64_t now_ms = clock_lease_ms();
    const uint64_t due_ms = log->ticked_ms + slept_ms;
    const uint64_t until_ms = atomic_load(&node->lease_until_ms);
    log->ticked_ms = now_ms;
    if (out_of_service_is_active(&node->out_of_service)) {
        /* The log has the reason already. The next lease counts as the first one. */
        *log = (struct lease_log){.thread = log->thread, .ticked_ms = now_ms};
        return;
    }
    const struct view *view = quorum_view(log->thread->quorum);
    const int self = view_find(view, &node->id);
    if (log->until_ms == 0 && (self < 0 || view->nodes[self].status != NODE_UP)) {
        return; /* it has not served yet, so the end of a lease changes nothing */
    }
    if (now_ms < until_ms) {
        if (log->has_warned) {
            log_own_event(&node->log, LOG_EVENT_LEASE, LOG_INFO,
                          "this node serves again, after %.1f s without a lease",
                          (double)(now_ms - log->until_ms) / 1000);
        }
        *log = (struct lease_log){.thread = log->thread, .ticked_ms = now_ms, .until_ms = until_ms};
        return;
    }
    log->until_ms = log->until_ms < now_ms ? log->until_ms : now_ms; /* it may have been given up */
    log->stood_ms = now_ms > due_ms + log->stood_ms ? now_ms - due_ms : log->stood_ms;
    /* A node that stops or is removed gives its lease up. */
    if (!log->has_warned && log->until_ms != 0 && self >= 0 && !view->nodes[self].removing &&
        !atomic_load(&node->leaving) && now_ms >= log->until_ms + view->lease_ms / GAP_SHARE) {
        log->has_warned = true;
        warn(log, view, &view->nodes[self]);
    }
}
