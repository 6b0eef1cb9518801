/*
 * Notices threads that are stuck, by the rule of core/stall.h, and logs where they stand.
 *
 *      signal thread ── watches ──► control thread ── watches ──► workers and helpers
 *
 * While a worker or helper is stuck, the control thread stands still too. To the other nodes that
 * is a stopped process: its lease ends, they take over, and it returns as after any pause. One
 * command may rightly keep a helper for seconds, so helpers have a limit of their own.
 */
#ifndef TORC_NODE_CONTROL_HEALTH_WATCHDOG_H
#define TORC_NODE_CONTROL_HEALTH_WATCHDOG_H

#include "base/limits.h"
#include "node/core/helpers.h"
#include "node/core/stall.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define WATCHDOG_CONTROL_PERIOD_MS 1000

struct control_thread;
struct crash_notice;

struct watchdog {
    struct control_thread *thread;
    struct crash_notice *crash_notice;

    /* any thread */
    _Atomic uint64_t progress; /* of the control thread */
    _Atomic bool worker_stuck, helper_stuck, control_stuck;
    _Atomic uint64_t times_stuck;

    struct stall threads[WORKERS_MAX + HELPERS]; /* control thread */
    uint64_t stand_still_ms; /* control thread; when it stops waiting for crash_notice_send_stuck */
    struct stall control;    /* signal thread */
};

/* Control thread, in each tick. While a worker or helper is stuck, it returns only until the peers
 * know of the request in which that is. */
void watchdog_watch_workers(struct watchdog *watchdog);
/* Signal thread, every WATCHDOG_CONTROL_PERIOD_MS. It takes no lock. */
void watchdog_watch_control(struct watchdog *watchdog);
/* Any thread. Which thread is stuck, in words; NULL = none. */
const char *watchdog_complaint(const struct watchdog *watchdog);

#endif
