#include "node/control/watchdog.h"

#include "node/control/control.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/os/signals.h"

#include <time.h>

#define WORKER_PERIOD_MS 300 /* a control thread that rests ticks every 260 ms */
#define STUCK_PERIOD_MS 20   /* between two looks while a worker is stuck */
#define NOTICE_LIMIT_MS 200
#define HELPER_LIMIT_MS 60000

static uint64_t limit_ms(const struct node *node)
{
    return atomic_load_explicit(&node->config.stuck_after_ms, memory_order_relaxed);
}

static void advance(struct watchdog *watchdog)
{
    atomic_fetch_add_explicit(&watchdog->progress, 1, memory_order_relaxed);
}

static void look_at_helper(const struct worker *helper, struct stall *stall, uint64_t now_ms)
{
    const struct node *node = helper->node;
    const struct command *command = atomic_load(&helper->activity.command);
    const struct stall_look look = {
        .progress = command == NULL ? 0 : atomic_load(&helper->activity.progress),
        .now_ms = now_ms,
        .period_ms = WORKER_PERIOD_MS,
        .limit_ms = limit_ms(node) > HELPER_LIMIT_MS ? limit_ms(node) : HELPER_LIMIT_MS};
    if (stall_judge(stall, &look) == STALL_BEGAN && command != NULL) {
        log_warning(&node->log, "a helper has been executing %s for %llu s", command->name,
                    (unsigned long long)stall->still_ms / 1000);
        signals_log_backtrace(helper->thread);
    }
}

static void look_at_worker(const struct worker *worker, struct stall *stall, uint64_t now_ms)
{
    struct node *node = worker->node;
    const struct stall_look look = {.progress = atomic_load(&worker->activity.progress),
                                    .now_ms = now_ms,
                                    .period_ms = WORKER_PERIOD_MS,
                                    .limit_ms = limit_ms(node)};
    const enum stall_change change = stall_judge(stall, &look);
    if (change == STALL_BEGAN) {
        atomic_store(&node->control->watchdog.worker_stuck, true); /* the log may block */
        atomic_fetch_add(&node->control->watchdog.times_stuck, 1);
        const struct command *command = atomic_load(&worker->activity.command);
        log_error(&node->log,
                  "worker %u is stuck%s%s: no progress for %llu ms. The node gives up its lease, "
                  "so that others take over",
                  worker->index, command == NULL ? "" : " in ",
                  command == NULL ? "" : command->name, (unsigned long long)stall->still_ms);
        signals_log_backtrace(worker->thread);
        crash_notice_send_stuck(node->control);
        node->control->watchdog.stand_still_ms = clock_monotonic_ms() + NOTICE_LIMIT_MS;
    } else if (change == STALL_ENDED) {
        log_warning(&node->log, "worker %u makes progress again", worker->index);
    }
}

/* True if a worker is stuck. */
static bool look_at_threads(struct control *control)
{
    const struct node *node = control->node;
    const uint64_t now_ms = clock_monotonic_ms();
    bool stuck = false;
    advance(&control->watchdog);
    for (unsigned i = 0; i < node->worker_count + node->helper_count; i++) {
        struct stall *stall = &control->watchdog.threads[i];
        if (node->workers[i]->is_helper) {
            look_at_helper(node->workers[i], stall, now_ms);
        } else {
            look_at_worker(node->workers[i], stall, now_ms);
            stuck = stuck || stall->stuck;
        }
    }
    return stuck;
}

void watchdog_watch_workers(struct control *control)
{
    struct watchdog *watchdog = &control->watchdog;
    bool stuck = look_at_threads(control);
    if (stuck && control->crash_notice.awaited > 0 &&
        clock_monotonic_ms() < watchdog->stand_still_ms) {
        node_wake_control(control->node); /* ends its rest, so that the next tick comes soon */
        return;
    }
    while (stuck) {
        atomic_store(&control->node->lease_until_ms, 0);
        nanosleep(&(struct timespec){.tv_nsec = STUCK_PERIOD_MS * 1000000L}, NULL);
        ev_now_update(control->loop);
        stuck = look_at_threads(control);
    }
    atomic_store(&watchdog->worker_stuck, false);
}

void watchdog_watch_control(struct control *control)
{
    const struct node *node = control->node;
    struct watchdog *watchdog = &control->watchdog;
    const struct stall_look look = {.progress = atomic_load(&watchdog->progress),
                                    .now_ms = clock_monotonic_ms(),
                                    .period_ms = WATCHDOG_CONTROL_PERIOD_MS,
                                    .limit_ms = limit_ms(node)};
    const enum stall_change change = stall_judge(&watchdog->control, &look);
    atomic_store(&watchdog->control_stuck, watchdog->control.stuck);
    if (change == STALL_BEGAN) {
        atomic_fetch_add(&watchdog->times_stuck, 1);
        log_error(&node->log,
                  "the control thread is stuck: no progress for %llu ms. The node does not renew "
                  "its lease, so that others take over",
                  (unsigned long long)watchdog->control.still_ms);
        signals_log_backtrace(control->thread);
    } else if (change == STALL_ENDED) {
        log_warning(&node->log, "the control thread makes progress again");
    }
}

const char *watchdog_complaint(const struct node *node)
{
    const struct watchdog *watchdog = &node->control->watchdog;
    return atomic_load(&watchdog->worker_stuck)    ? "a worker is stuck\n"
           : atomic_load(&watchdog->control_stuck) ? "the control thread is stuck\n"
                                                   : NULL;
}
