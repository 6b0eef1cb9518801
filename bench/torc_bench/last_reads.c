#include "bench/torc_bench/last_reads.h"

#include "bench/torc_bench/clock.h"

#define SILENT_SECONDS_MAX 3 /* then the clients look for another server */
/* Seconds with a failure, or without an answer. Many keys alone do not use them up. */
#define BAD_SECONDS_MAX 10

static void begin_again(struct client *client)
{
    client->next_key = client->index;
    client->has_keys_left = false;
}

static void on_second(struct ev_loop *loop, ev_timer *watcher, int revents)
{
    struct worker *worker = watcher->data;
    struct last_reads *reads = &worker->last_reads;
    (void)loop;
    (void)revents;
    worker->context.now_ns = clock_now_ns();
    reads->bad_seconds += reads->has_failure || !reads->has_answer;
    reads->silent_seconds = reads->has_answer ? 0 : reads->silent_seconds + 1;
    if (reads->bad_seconds >= BAD_SECONDS_MAX) {
        worker_give_up(worker);
        return;
    }
    for (size_t i = 0; i < worker->client_count; i++) {
        struct client *client = &worker->clients[i];
        if (reads->silent_seconds >= SILENT_SECONDS_MAX) {
            worker_abandon(client);
        }
        if (client->has_keys_left && client->outstanding == 0 &&
            client->next_key >= worker->run->options->keys) {
            begin_again(client);
        }
    }
    reads->silent_seconds %= SILENT_SECONDS_MAX;
    reads->has_answer = false;
    reads->has_failure = false;
    worker_proceed(worker, NULL);
}

void last_reads_start(struct worker *worker)
{
    for (size_t i = 0; i < worker->client_count; i++) {
        begin_again(&worker->clients[i]);
    }
    ev_timer_init(&worker->last_reads.second, on_second, 1.0, 1.0);
    /* A reply that has arrived is read first: our own lateness is not the server's. */
    ev_set_priority(&worker->last_reads.second, -1);
    worker->last_reads.second.data = worker;
    ev_timer_start(worker->loop, &worker->last_reads.second);
}

void last_reads_stop(struct worker *worker)
{
    ev_timer_stop(worker->loop, &worker->last_reads.second);
}

void last_reads_take_answer(struct client *client)
{
    client->worker->last_reads.has_answer = true;
}

void last_reads_take_failure(struct client *client)
{
    client->worker->last_reads.has_failure = true;
    client->has_keys_left = true;
}
