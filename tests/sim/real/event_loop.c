/* The part of libev that the node uses, on fibers and simulated sockets. */
#include "tests/sim/real/fiber.h"
#include "tests/sim/real/host.h"
#include "tests/sim/real/network.h"

#include <assert.h>
#include <ev.h>
#include <stdlib.h>

#define WATCHERS_MAX 8192 /* for the connections of a crowd */

enum kind { KIND_PREPARE, KIND_IO, KIND_TIMER, KIND_ASYNC, KIND_IDLE, KIND_COUNT };

struct watchers {
    ev_watcher *items[WATCHERS_MAX];
    int count;
};

/* As in libev, `active` and `pending` of a watcher are its place in these lists, plus 1. */
struct ev_loop {
    struct watchers active[KIND_COUNT];
    struct watchers pending;
    struct fiber *thread; /* that runs it */
    double now, wall_now; /* as of the last wake-up */
    bool broken;
};

static void update_time(struct ev_loop *loop)
{
    loop->now = (double)host_monotonic_ns(host_self()) / 1e9;
    loop->wall_now = (double)host_wall_ns(host_self()) / 1e9;
}

/* ---- watchers ---- */

static void start(struct ev_loop *loop, enum kind kind, void *any)
{
    ev_watcher *watcher = any;
    struct watchers *list = &loop->active[kind];
    if (watcher->active == 0) {
        assert(list->count < WATCHERS_MAX);
        list->items[list->count++] = watcher;
        watcher->active = list->count;
    }
}

static void clear_pending(struct ev_loop *loop, ev_watcher *watcher)
{
    if (watcher->pending != 0) {
        loop->pending.items[watcher->pending - 1] = NULL;
        watcher->pending = 0;
    }
}

static void stop(struct ev_loop *loop, enum kind kind, void *any)
{
    ev_watcher *watcher = any;
    struct watchers *list = &loop->active[kind];
    assert(loop->thread == NULL || loop->thread == fiber_self()); /* libev takes no locks */
    clear_pending(loop, watcher);
    if (watcher->active != 0) {
        ev_watcher *last = list->items[--list->count];
        list->items[watcher->active - 1] = last;
        last->active = watcher->active;
        watcher->active = 0;
    }
}

static void feed(struct ev_loop *loop, void *any)
{
    ev_watcher *watcher = any;
    assert(loop->pending.count < WATCHERS_MAX);
    loop->pending.items[loop->pending.count++] = watcher;
    watcher->pending = loop->pending.count;
}

void ev_io_start(struct ev_loop *loop, ev_io *w)
{
    start(loop, KIND_IO, w);
    socket_wakes(w->fd, &loop->thread);
}

void ev_io_stop(struct ev_loop *loop, ev_io *w)
{
    stop(loop, KIND_IO, w);
}

/* While a timer is active, `at` is a time of the loop; otherwise it is a delay. */
void ev_timer_start(struct ev_loop *loop, ev_timer *w)
{
    w->at += w->active == 0 ? loop->now : 0;
    start(loop, KIND_TIMER, w);
}

void ev_timer_stop(struct ev_loop *loop, ev_timer *w)
{
    w->at -= w->active != 0 ? loop->now : 0;
    stop(loop, KIND_TIMER, w);
}

void ev_timer_again(struct ev_loop *loop, ev_timer *w)
{
    ev_timer_stop(loop, w);
    if (w->repeat > 0) {
        w->at = w->repeat;
        ev_timer_start(loop, w);
    }
}

ev_tstamp ev_timer_remaining(struct ev_loop *loop, ev_timer *w)
{
    return w->at - (w->active != 0 ? loop->now : 0);
}

void ev_async_start(struct ev_loop *loop, ev_async *w)
{
    w->sent = 0;
    start(loop, KIND_ASYNC, w);
}

void ev_async_stop(struct ev_loop *loop, ev_async *w)
{
    stop(loop, KIND_ASYNC, w);
}

void ev_async_send(struct ev_loop *loop, ev_async *w)
{
    w->sent = 1;
    fiber_wake(loop->thread);
    fiber_preempt();
}

void ev_prepare_start(struct ev_loop *loop, ev_prepare *w)
{
    start(loop, KIND_PREPARE, w);
}

void ev_idle_start(struct ev_loop *loop, ev_idle *w)
{
    start(loop, KIND_IDLE, w);
}

void ev_idle_stop(struct ev_loop *loop, ev_idle *w)
{
    stop(loop, KIND_IDLE, w);
}

/* ---- a round ---- */

static void feed_all(struct ev_loop *loop, enum kind kind)
{
    for (int i = 0; i < loop->active[kind].count; i++) {
        feed(loop, loop->active[kind].items[i]);
    }
}

/* The kernel reports what is ready in any order. */
static void feed_shuffled(struct ev_loop *loop, void *watcher)
{
    feed(loop, watcher);
    struct watchers *pending = &loop->pending;
    const int other = (int)draw_index((size_t)pending->count);
    pending->items[pending->count - 1] = pending->items[other];
    pending->items[pending->count - 1]->pending = pending->count;
    pending->items[other] = watcher;
    pending->items[other]->pending = other + 1;
}

static void feed_ready(struct ev_loop *loop)
{
    for (int i = 0; i < loop->active[KIND_IO].count; i++) {
        ev_io *io = (ev_io *)loop->active[KIND_IO].items[i];
        if (((io->events & EV_READ) != 0 && socket_is_readable(io->fd)) ||
            ((io->events & EV_WRITE) != 0 && socket_is_writable(io->fd))) {
            feed_shuffled(loop, io);
        }
    }
    for (int i = 0; i < loop->active[KIND_ASYNC].count; i++) {
        ev_async *async = (ev_async *)loop->active[KIND_ASYNC].items[i];
        if (async->sent != 0) {
            async->sent = 0;
            feed_shuffled(loop, async);
        }
    }
}

static void feed_timers(struct ev_loop *loop)
{
    for (int i = loop->active[KIND_TIMER].count; i-- > 0;) {
        ev_timer *timer = (ev_timer *)loop->active[KIND_TIMER].items[i];
        if (timer->at >= loop->now) {
            continue;
        }
        if (timer->repeat > 0) {
            timer->at += timer->repeat;
            timer->at = timer->at < loop->now ? loop->now : timer->at;
        } else {
            ev_timer_stop(loop, timer);
        }
        feed(loop, timer);
    }
}

static uint64_t time_to_next_timer(const struct ev_loop *loop)
{
    uint64_t least = NEVER;
    for (int i = 0; i < loop->active[KIND_TIMER].count; i++) {
        const double left = ((const ev_timer *)loop->active[KIND_TIMER].items[i])->at - loop->now;
        const uint64_t time = left < 0 ? 1 : (uint64_t)(left * 1e6 / host_self()->clock_rate) + 2;
        least = time < least ? time : least;
    }
    return least;
}

/* The last first, as in libev. The node's callbacks do not look at the kind of event. */
static void invoke_pending(struct ev_loop *loop)
{
    while (loop->pending.count > 0) {
        ev_watcher *watcher = loop->pending.items[--loop->pending.count];
        if (watcher != NULL) {
            watcher->pending = 0;
            watcher->cb(loop, watcher, 0);
        }
    }
}

static void wait_for_events(struct ev_loop *loop)
{
    const bool idles = loop->active[KIND_IDLE].count > 0;
    if (idles) {
        fiber_sleep(draw(5, 100)); /* a loop that never sleeps takes time all the same */
    }
    fiber_preempt();
    feed_ready(loop);
    if (!idles && loop->pending.count == 0) {
        update_time(loop);
        fiber_wait(time_to_next_timer(loop));
        feed_ready(loop);
    }
    fiber_self()->polls_since = 0;
    update_time(loop);
    feed_timers(loop);
    if (loop->pending.count == 0) {
        feed_all(loop, KIND_IDLE);
    }
}

int ev_run(struct ev_loop *loop, int flags)
{
    loop->thread = fiber_self();
    loop->broken = false;
    do {
        feed_all(loop, KIND_PREPARE);
        invoke_pending(loop);
        if (!loop->broken) {
            wait_for_events(loop);
            invoke_pending(loop);
        }
    } while (!loop->broken && (flags & EVRUN_ONCE) == 0);
    loop->thread = NULL;
    return 0;
}

/* ---- the loop ---- */

struct ev_loop *ev_loop_new(unsigned flags)
{
    (void)flags;
    struct ev_loop *loop = world_allocate(sizeof(*loop));
    update_time(loop);
    return loop;
}

void ev_loop_destroy(struct ev_loop *loop)
{
    assert(loop->thread == NULL); /* the memory stays: sockets point to it */
}

void ev_break(struct ev_loop *loop, int how)
{
    (void)how;
    loop->broken = true;
}

ev_tstamp ev_now(struct ev_loop *loop)
{
    return loop->wall_now;
}

void ev_now_update(struct ev_loop *loop)
{
    update_time(loop);
}

ev_tstamp ev_time(void)
{
    return (double)host_wall_ns(host_self()) / 1e9;
}

void ev_set_io_collect_interval(struct ev_loop *loop, ev_tstamp interval)
{
    (void)loop;
    (void)interval; /* threads wake late by chance anyway */
}
