#include "node/requests/refused_client.h"

#include "base/list.h"
#include "node/core/worker.h"
#include "node/os/clock.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define TIME_MS 5000
#define COUNT_MAX 64 /* for each worker; beyond that, connections are closed at once */

struct refused_client {
    struct worker *worker;
    ev_io reader;
    uint64_t until_ms;
    struct refused_client *next, *previous;
};

static void finish(struct refused_client *client)
{
    struct worker *worker = client->worker;
    ev_io_stop(worker->loop, &client->reader);
    close(client->reader.fd);
    LIST_REMOVE(worker->refused_clients, client, next, previous);
    worker->refused_count--;
    free(client);
}

static void on_readable(struct ev_loop *loop, ev_io *watcher, int events)
{
    (void)loop;
    (void)events;
    struct refused_client *client = watcher->data;
    char dropped[TRANSPORT_SHARE_MAX];
    ssize_t got = recv(watcher->fd, dropped, sizeof(dropped), 0);
    if (got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR)) {
        finish(client);
    }
}

void refused_client_begin(struct worker *worker, int fd)
{
    struct refused_client *client =
        worker->refused_count < COUNT_MAX ? calloc(1, sizeof(*client)) : NULL;
    if (client == NULL || shutdown(fd, SHUT_WR) != 0) {
        free(client);
        close(fd);
        return;
    }
    client->worker = worker;
    client->until_ms = clock_monotonic_ms() + TIME_MS;
    ev_io_init(&client->reader, on_readable, fd, EV_READ);
    client->reader.data = client;
    LIST_APPEND(worker->refused_clients, client, next, previous);
    worker->refused_count++;
    ev_io_start(worker->loop, &client->reader);
}

void refused_clients_tick(struct worker *worker, uint64_t now_ms)
{
    while (worker->refused_clients != NULL && now_ms >= worker->refused_clients->until_ms) {
        finish(worker->refused_clients);
    }
}

void refused_clients_close(struct worker *worker)
{
    while (worker->refused_clients != NULL) {
        finish(worker->refused_clients);
    }
}
