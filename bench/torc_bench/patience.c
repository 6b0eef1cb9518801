#include "bench/torc_bench/patience.h"

#include "base/error.h"
#include "bench/torc_bench/clock.h"

#include <assert.h>

#define NS_PER_S 1000000000

static void put_back(struct client **stack, struct client *client)
{
    client->busy = false;
    if (client->worker->run->options->rate > 0.0) {
        client->below = *stack;
        *stack = client;
    }
}

static void on_time_over(struct ev_loop *loop, ev_timer *watcher, int revents)
{
    struct client *client = watcher->data;
    struct worker *worker = client->worker;
    (void)loop;
    (void)revents;
    worker->context.now_ns = clock_now_ns();
    worker_abandon(client);
    if (client->pausing == 0) {
        put_back(&worker->closed, client);
    }
    worker_proceed(worker, client);
}

void patience_init(struct worker *worker)
{
    for (size_t i = worker->client_capacity; i-- > 0;) {
        struct client *client = &worker->clients[i];
        ev_init(&client->patience, on_time_over);
        /* A reply that has arrived is read first: our own lateness is not the server's. */
        ev_set_priority(&client->patience, -1);
        client->patience.data = client;
        put_back(i < worker->client_count ? &worker->idle : &worker->closed, client);
    }
}

struct client *patience_take_client(struct worker *worker, bool may_connect)
{
    struct client **stack = worker->idle == NULL && may_connect ? &worker->closed : &worker->idle;
    struct client *client = *stack;
    if (client != NULL) {
        *stack = client->below;
    }
    return client;
}

static void start_timer(struct client *client)
{
    struct worker *worker = client->worker;
    ev_now_update(worker->loop);
    ev_timer_set(&client->patience, worker->run->options->timeout_ms / 1e3, 0.0);
    ev_timer_start(worker->loop, &client->patience);
}

void patience_start(struct client *client, uint64_t due_ns)
{
    struct worker *worker = client->worker;
    assert(!client->busy);
    client->busy = true;
    patience_count(worker, due_ns, (struct tally){.sent = client->outstanding});
    start_timer(client);
}

void patience_go_on(struct client *client)
{
    /* The time of an earlier attempt goes on only for the sake of other operations. */
    if (client->busy && client->outstanding - client->pausing == 1) {
        ev_timer_stop(client->worker->loop, &client->patience);
        start_timer(client);
    }
}

void patience_settle(struct client *client)
{
    if (client->busy && client->outstanding == 0) {
        ev_timer_stop(client->worker->loop, &client->patience);
        put_back(&client->worker->idle, client);
    }
}

void patience_count(struct worker *worker, uint64_t due_ns, struct tally tally)
{
    assert(due_ns >= worker->start_ns);
    if (worker->phase != PHASE_RUN) {
        return;
    }
    if (timeline_add(&worker->timeline, (due_ns - worker->start_ns) / NS_PER_S, tally) != TORC_OK) {
        run_fail(worker->run, "out of memory");
    }
}
