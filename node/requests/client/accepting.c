#include "node/requests/client/accepting.h"

#include "node/os/clock.h"
#include "node/os/net.h"
#include "node/requests/client/accepted_socket.h"
#include "node/requests/client/full_ports.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define ACCEPTS_PER_ROUND 16 /* at one port; those who are connected wait meanwhile */
/* A TLS port's backlog is so many times longer. Clients that give up in it cost no handshake. */
#define TLS_BACKLOGS 6
#define PAUSE_MS 100 /* when file descriptors have run out */

static bool is_paced(const struct listener *listener)
{
    return listener->kind != LISTEN_BUS && listener->kind != LISTEN_SENTINEL &&
           listener->kind != LISTEN_UNIX;
}

/* Goes through all ports at all addresses, from worker->listeners on. NULL after the last. */
static struct listener *next_listener(struct worker *worker, const struct listener *listener)
{
    if (listener->next != NULL) {
        return listener->next;
    }
    return listener->kind + 1 < LISTENER_COUNT ? &worker->listeners[listener->kind + 1] : NULL;
}

static void set_watchers(struct worker *worker)
{
    for (struct listener *at = worker->listeners; at != NULL; at = next_listener(worker, at)) {
        const bool accepts =
            worker->accept_paused_until_ms == 0 && !(worker->puts_clients_off && is_paced(at));
        if (at->fd >= 0) {
            (accepts ? ev_io_start : ev_io_stop)(worker->loop, &at->watcher);
        }
    }
}

static void pause_for_descriptors(struct worker *worker)
{
    log_rare(&worker->node->log, LOG_WARNING,
             "cannot accept more connections: %s; raise the limit on open files (ulimit -n)",
             strerror(errno));
    worker->accept_paused_until_ms = clock_monotonic_ms() + PAUSE_MS;
    set_watchers(worker);
}

/* Before its handshake a client can send no command, so one that has hung up is owed nothing. */
static bool has_left_before_handshake(struct overload *overload, int fd)
{
    struct net_state state;
    if (!overload_is_slow(overload) || !net_ask_state(fd, &state) || !state.has_hung_up) {
        return false;
    }
    const uint64_t silent_us = state.silent_ms * UINT64_C(1000);
    if (silent_us < overload->now_us &&
        overload_is_long_wait(overload, overload->now_us - silent_us) && net_has_input(fd)) {
        overload_note_impatience(overload); /* and not a check of the port */
    }
    overload_note_left(overload, 0);
    return true;
}

static void take_client(struct listener *listener, int fd)
{
    struct overload *overload = &listener->worker->overload;
    const bool is_tls = listener_is_tls(listener->kind);
    const bool has_left = is_tls && has_left_before_handshake(overload, fd);
    overload_note_accepted(overload, is_tls && !has_left);
    has_left ? (void)close(fd) : accepted_socket_begin(listener, fd);
}

static void on_acceptable(struct ev_loop *loop, ev_io *watcher, int events)
{
    (void)loop;
    (void)events;
    struct listener *listener = watcher->data;
    struct worker *worker = listener->worker;
    for (int i = 0; i < ACCEPTS_PER_ROUND; i++) {
        if (is_paced(listener) && !overload_may_accept(&worker->overload)) {
            worker->puts_clients_off = true;
            stat_add(&worker->stats.accepts_postponed, 1);
            set_watchers(worker);
            return;
        }
        const int fd = accept4(listener->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) {
            (is_paced(listener) ? take_client : accepted_socket_begin)(listener, fd);
        } else if (errno == EMFILE || errno == ENFILE || errno == ENOMEM || errno == ENOBUFS) {
            pause_for_descriptors(worker);
            return;
        } else if (errno == EAGAIN) {
            return;
        }
    }
}

void accepting_start(struct listener *listener)
{
    ev_io_init(&listener->watcher, on_acceptable, listener->fd, EV_READ);
    listener->watcher.data = listener;
    listener->backlog = UINT32_MAX;
    ev_io_start(listener->worker->loop, &listener->watcher);
}

void accepting_resume(struct worker *worker)
{
    if (overload_may_accept(&worker->overload)) {
        worker->puts_clients_off = false;
        set_watchers(worker);
    }
}

void accepting_tick(struct worker *worker, uint64_t now_ms)
{
    if (worker->accept_paused_until_ms != 0 && now_ms >= worker->accept_paused_until_ms) {
        worker->accept_paused_until_ms = 0;
        set_watchers(worker);
    }
    full_ports_tick(worker, now_ms);
    const uint32_t backlog = overload_backlog(&worker->overload);
    for (struct listener *at = worker->listeners; at != NULL; at = next_listener(worker, at)) {
        if (at->fd >= 0 && is_paced(at) && at->backlog != backlog) {
            const uint32_t times =
                listener_is_tls(at->kind) && backlog != UINT32_MAX ? TLS_BACKLOGS : 1;
            at->backlog = backlog;
            net_set_backlog(at->fd, backlog * times);
        }
    }
}
