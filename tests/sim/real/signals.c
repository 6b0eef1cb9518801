/* In place of node/os/signals.c. */
#include "node/os/signals.h"

#include "tests/sim/real/causes.h"
#include "tests/sim/real/network.h"

#include <assert.h>
#include <poll.h>

static struct {
    struct signal_hooks hooks;
    struct fiber *waiter;
    bool has_event;
    enum signal_event event;
} signals[NODE_HOSTS];

/* ---- an operator's signals ---- */

static void send_signal(const struct host *host, enum signal_event event)
{
    signals[host->index].has_event = true;
    signals[host->index].event = event;
    fiber_wake(signals[host->index].waiter);
}

void host_ask_to_stop(struct host *host)
{
    host->may_end = true;
    send_signal(host, SIGNAL_STOP);
}

void host_ask_to_stop_together(struct host *host)
{
    host->may_end = true;
    send_signal(host, SIGNAL_STOP_TOGETHER);
}

void signals_block(void)
{
    signals[host_self()->index].has_event = false;
    signals[host_self()->index].hooks.crashed = NULL;
}

enum signal_event signals_wait(uint32_t limit_ms)
{
    const unsigned index = host_self()->index;
    signals[index].waiter = fiber_self();
    if (!signals[index].has_event) {
        fiber_wait(limit_ms * MS);
    }
    const enum signal_event event = signals[index].has_event ? signals[index].event : SIGNAL_NONE;
    signals[index].has_event = false;
    return event;
}

void signals_wake(pthread_t thread)
{
    (void)thread;
    send_signal(host_self(), SIGNAL_NONE);
}

void signals_exit(int code)
{
    fail("crash", "%s exits with %d, because a thread is stuck", host_self()->name, code);
}

/* ---- crashes ---- */

void signals_catch_crashes(const struct signal_hooks *hooks)
{
    signals[host_self()->index].hooks = *hooks;
}

void signals_release_crashes(void)
{
    signals[host_self()->index].hooks.crashed = NULL;
}

void host_crash_here(void)
{
    struct host *host = host_self();
    const struct signal_hooks *hooks = &signals[host->index].hooks;
    trace("%s crashes", host->name);
    /* A peer may hear of the crash before the process has ended. */
    causes_note(CAUSE_NODE_AWAY, host, 0);
    if (hooks->crashed != NULL) {
        hooks->crashed(hooks->context, true);
    }
    host_kill(host, false);
    for (;;) {
        fiber_wait(NEVER);
    }
}

void signals_crash(enum crash_kind kind)
{
    (void)kind;
    host_crash_here();
}

/* How the crash handler and the watcher sleep. Without a secret, the watcher gets no datagram. */
REPLACE(int, poll, const struct pollfd *fds, nfds_t count, int timeout_ms)
{
    assert(count == 0 || !socket_is_readable(fds[0].fd));
    fiber_sleep((uint64_t)timeout_ms * MS);
    return 0;
}

void *signals_stack_create(void)
{
    return NULL;
}

void signals_stack_destroy(void *stack)
{
    assert(stack == NULL);
}

void signals_log_backtrace(pthread_t thread)
{
    (void)thread;
}
