#include "bench/torc_bench/retries.h"

#include "bench/torc_bench/answer.h"
#include "bench/torc_bench/check.h"
#include "bench/torc_bench/clock.h"
#include "bench/torc_bench/issue.h"
#include "bench/torc_bench/patience.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define NS_PER_S UINT64_C(1000000000)
/* Without a pause, a server that answers each write with an error at once would be flooded. */
#define PAUSE_S 0.05
/* Of one worker. Each attempt after a timeout opens a connection. Hundreds at once can make each
 * other time out again, and so keep a server busy long after its failover. */
#define UNDER_WAY_MAX 32

struct retry {
    struct client *client;
    struct operation operation;
    char error[ERROR_TEXT_SIZE_MAX + 1];
};

static struct retry take_oldest(struct worker *worker)
{
    struct retry retry;
    memcpy(&retry, buf_head(&worker->retries), sizeof(retry));
    buf_consume(&worker->retries, sizeof(retry));
    retry.client->pausing--;
    retry.client->outstanding--;
    worker->outstanding--;
    return retry;
}

static void send_due(struct worker *worker)
{
    for (; worker->retries_due > 0 && worker->retries_under_way < UNDER_WAY_MAX;
         worker->retries_due--) {
        struct retry retry = take_oldest(worker);
        retry.operation.attempts = 0;
        retry.operation.earlier_replies = worker->run->options->memcached;
        retry.operation.found = FOUND_FOREIGN;
        retry.operation.is_retry = true;
        worker->retries_under_way++;
        issue_operation(retry.client, &retry.operation);
        patience_go_on(retry.client);
    }
}

static void on_pause_over(struct ev_loop *loop, ev_timer *watcher, int revents)
{
    struct worker *worker = watcher->data;
    (void)loop;
    (void)revents;
    worker->context.now_ns = clock_now_ns();
    worker->retries_due = buf_size(&worker->retries) / sizeof(struct retry);
    send_due(worker);
    worker_proceed(worker, NULL);
}

void retries_init(struct worker *worker)
{
    ev_init(&worker->retry_pause, on_pause_over);
    worker->retry_pause.data = worker;
}

bool retries_take(struct client *client, const struct operation *operation, const char *error)
{
    struct worker *worker = client->worker;
    worker->retries_under_way -= operation->is_retry;
    const uint64_t waited_ns = check_write_age_ns(worker, operation);
    if (waited_ns >= RETRIES_LIMIT_S * NS_PER_S && !ev_is_active(&worker->deadline)) {
        atomic_store(&worker->run->is_stuck, true);
        atomic_store(&worker->run->stop, true);
        run_wake_main(worker->run);
    }
    struct retry retry = {.client = client, .operation = *operation};
    (void)snprintf(retry.error, sizeof(retry.error), "%s", error);
    if (!worker->giving_up) {
        buf_append(&worker->retries, &retry, sizeof(retry));
    }
    if (worker->retries.failed) {
        run_fail(worker->run, "out of memory");
    }
    if (worker->giving_up || worker->retries.failed) {
        check_abandon_write(worker, operation);
        return false;
    }
    client->pausing++;
    client->outstanding++;
    worker->outstanding++;
    worker->stats.retried += !operation->is_retry;
    if (!ev_is_active(&worker->retry_pause)) {
        ev_timer_set(&worker->retry_pause, PAUSE_S, 0.0);
        ev_timer_start(worker->loop, &worker->retry_pause);
    }
    return true;
}

void retries_take_acknowledgement(struct worker *worker)
{
    assert(worker->retries_under_way > 0);
    worker->retries_under_way--;
    send_due(worker);
}

void retries_give_up(struct worker *worker)
{
    worker->retries_due = 0;
    ev_timer_stop(worker->loop, &worker->retry_pause);
    while (buf_size(&worker->retries) > 0) {
        const struct retry retry = take_oldest(worker);
        check_abandon_write(worker, &retry.operation);
        answer_count_failure(worker, &retry.operation, retry.error);
    }
}
