#include "node/requests/client/lingering_close.h"

#include "base/linked_list.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/os/net.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define TIME_MS 5000
#define COUNT_MAX 64 /* for each worker; further connections close at once, except in a stop */

struct lingering_close {
    struct worker *worker;
    ev_io reader;
    uint64_t until_ms;
    struct lingering_close *next, *previous;
};

static void finish(struct lingering_close *client)
{
    struct worker *worker = client->worker;
    ev_io_stop(worker->loop, &client->reader);
    close(client->reader.fd);
    LIST_REMOVE(worker->lingering_closes, client, next, previous);
    worker->refused_count--;
    free(client);
}

static void on_readable(struct ev_loop *loop, ev_io *watcher, int events)
{
    (void)loop;
    (void)events;
    struct lingering_close *client = watcher->data;
    char dropped[TRANSPORT_SHARE_MAX];
    ssize_t got = recv(watcher->fd, dropped, sizeof(dropped), 0);
    if (got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR)) {
        finish(client);
    }
}

void lingering_close_begin(struct worker *worker, int fd)
{
    const bool has_room = worker->refused_count < COUNT_MAX || atomic_load(&worker->node->draining);
    struct lingering_close *client = has_room ? calloc(1, sizeof(*client)) : NULL;
    if (client == NULL || shutdown(fd, SHUT_WR) != 0) {
        free(client);
        close(fd);
        return;
    }
    client->worker = worker;
    client->until_ms = clock_monotonic_ms() + TIME_MS;
    ev_io_init(&client->reader, on_readable, fd, EV_READ);
    client->reader.data = client;
    LIST_APPEND(worker->lingering_closes, client, next, previous);
    worker->refused_count++;
    ev_io_start(worker->loop, &client->reader);
}

void lingering_close_tick(struct worker *worker, uint64_t now_ms)
{
    while (worker->lingering_closes != NULL && now_ms >= worker->lingering_closes->until_ms) {
        finish(worker->lingering_closes);
    }
}

bool lingering_close_has_delivered(const struct worker *worker)
{
    const struct lingering_close *at = worker->lingering_closes;
    while (at != NULL && !net_has_undelivered(at->reader.fd)) {
        at = at->next;
    }
    return at == NULL;
}

void lingering_close_all(struct worker *worker)
{
    while (worker->lingering_closes != NULL) {
        finish(worker->lingering_closes);
    }
}
