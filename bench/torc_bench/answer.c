#include "bench/torc_bench/answer.h"

#include "base/error.h"
#include "base/min_max.h"
#include "bench/torc_bench/check.h"
#include "bench/torc_bench/issue.h"
#include "bench/torc_bench/last_reads.h"
#include "bench/torc_bench/late_replies.h"
#include "bench/torc_bench/patience.h"
#include "bench/torc_bench/reads.h"
#include "bench/torc_bench/retries.h"

#include <stdio.h>
#include <string.h>

#define CONNECT_ATTEMPTS_MAX 3
#define REDIRECTS_MAX 5
#define NS_PER_MS UINT64_C(1000000)
#define RECONNECT_SOON_S 0.01 /* after a connection broke */
#define RECONNECT_LATER_S 0.1 /* after it could not be made */

void answer_look_elsewhere(struct connection *connection)
{
    struct client *client = connection->owner;
    struct worker *worker = client->worker;
    const struct address_list *seeds = &worker->run->seeds;
    if (!options_use_map(worker->run->options) && worker->phase != PHASE_CONNECT) {
        client->seed = (client->seed + 1) % seeds->count;
        connection->address = seeds->items[client->seed];
    }
    run_want_map(worker->run);
}

/* Follows MOVED and ASK. False when the reply is to be counted as an error. */
static bool follow_redirect(struct connection *connection, const struct operation *operation,
                            const struct reply *reply)
{
    struct client *client = connection->owner;
    struct worker *worker = client->worker;
    if (worker->run->options->mode != MODE_DIRECT || operation->attempts >= REDIRECTS_MAX) {
        return false;
    }
    struct redirect redirect = redirect_parse(bytes_of(reply->error));
    if (redirect.kind == REDIRECT_NONE) {
        return false;
    }
    if (redirect.address.host[0] == '\0') {
        memcpy(redirect.address.host, connection->address.host, sizeof(redirect.address.host));
    }
    uint16_t server = 0;
    if (slot_map_server(&worker->map, &redirect.address, &server) != TORC_OK) {
        return false;
    }
    if (redirect.kind == REDIRECT_ASK) {
        worker->stats.asked++;
    } else {
        worker->stats.moved++;
        worker->map.owners[redirect.slot] = server;
        run_want_map(worker->run);
    }
    issue_again(client, operation, server, redirect.kind);
    return true;
}

/* Its client has waited for longer than the timeout. */
static bool is_late_retry(const struct worker *worker, const struct operation *operation)
{
    return operation->is_retry &&
           worker->context.now_ns >
               operation->start_ns + worker->run->options->timeout_ms * NS_PER_MS;
}

static void count_success(struct worker *worker, struct client *client,
                          const struct operation *operation, const struct reply *reply)
{
    if (operation->load) {
        worker->stats.loaded++;
        return;
    }
    const uint64_t latency_ns = beyond(worker->context.now_ns, operation->start_ns);
    histogram_record(&worker->stats.latency[operation->kind], latency_ns);
    struct interval *interval = worker_interval(worker);
    if (interval != NULL) {
        interval_count_success(interval, latency_ns);
    }
    if (client->busy && !is_late_retry(worker, operation)) {
        patience_count(worker, operation->start_ns, (struct tally){.in_time = 1});
    }
    if (operation->kind == OPERATION_GET && reply->kind == REPLY_VALUE) {
        reads_count(worker, (struct read_counts){.hits = 1, .hit_bytes = reply->size});
    } else if (operation->kind == OPERATION_GET) {
        reads_take_miss(client, operation->key);
    } else if (operation->kind == OPERATION_COMMANDS && worker->entries != NULL) {
        histogram_record(&worker->entries[operation->entry].latency, latency_ns);
    }
}

/* WATCH has done its job, so this is no failure. But the transaction has not run, so it adds
 * nothing to the throughput or the latencies. */
static void count_abort(struct worker *worker, const struct client *client,
                        const struct operation *operation)
{
    worker->stats.aborted++;
    if (client->busy) {
        patience_count(worker, operation->start_ns, (struct tally){.in_time = 1});
    }
    if (worker->entries != NULL) {
        worker->entries[operation->entry].aborted++;
    }
}

void answer_count_failure(struct worker *worker, const struct operation *operation,
                          const char *text)
{
    stats_error(&worker->stats, text, worker->context.now_ns);
    struct interval *interval = worker_interval(worker);
    if (interval != NULL) {
        interval->failed++;
    }
    if (operation->kind == OPERATION_COMMANDS && worker->entries != NULL) {
        worker->entries[operation->entry].failed++;
    }
}

/* With --check, a write and a last read get another attempt. */
static void fail_attempt(struct client *client, const struct operation *operation, const char *text,
                         bool was_sent)
{
    struct worker *worker = client->worker;
    const bool is_checked_write = worker->run->check != NULL && operation->kind == OPERATION_SET;
    /* Of all errors, only a redirection says for certain that the write is not applied. */
    if (is_checked_write && was_sent && redirect_parse(bytes_of(text)).kind == REDIRECT_NONE) {
        check_doubt_write(worker, operation);
    }
    if (worker->phase == PHASE_LAST_READS) {
        last_reads_take_failure(client);
    } else if (!is_checked_write || !retries_take(client, operation, text)) {
        answer_count_failure(worker, operation, text);
    }
}

/* Shows a reply to --check. True if the operation is to be counted as a success. */
static bool passes_check(struct client *client, const struct operation *operation)
{
    struct worker *worker = client->worker;
    if (operation->is_retry) {
        retries_take_acknowledgement(worker);
    }
    const char *failure = check_end(worker, operation);
    if (failure != NULL) {
        answer_count_failure(worker, operation, failure);
    }
    if (worker->phase == PHASE_LAST_READS) {
        last_reads_take_answer(client);
        return false;
    }
    return failure == NULL;
}

static void on_reply(struct connection *connection, const struct operation *operation,
                     const struct reply *reply)
{
    struct client *client = connection->owner;
    struct worker *worker = client->worker;
    client->outstanding--;
    worker->outstanding--;
    if (TORC_LIKELY(reply->kind != REPLY_ERROR && !operation->aborted)) {
        if (TORC_LIKELY(worker->run->check == NULL) || passes_check(client, operation)) {
            count_success(worker, client, operation, reply);
        }
    } else if (reply->kind != REPLY_ERROR) {
        count_abort(worker, client, operation);
    } else if (!follow_redirect(connection, operation, reply)) {
        fail_attempt(client, operation, reply->error, true);
        late_replies_make_room(worker, reply->error);
        /* A server that is cut off from its cluster sends errors, and never MOVED. */
        run_want_map(worker->run);
    }
}

static void on_replies_end(struct connection *connection)
{
    struct client *client = connection->owner;
    worker_proceed(client->worker, client);
}

static void on_up(struct connection *connection)
{
    struct worker *worker = ((struct client *)connection->owner)->worker;
    if (worker->phase == PHASE_CONNECT) {
        worker->connecting--;
        if (worker->connecting == 0) {
            ev_break(worker->loop, EVBREAK_ALL);
        }
    } else if (connection->ever_up) {
        worker->stats.reconnects++;
    }
}

static void on_lost(struct connection *connection, const struct operation *operation)
{
    struct client *client = connection->owner;
    struct worker *worker = client->worker;
    char address[ADDRESS_TEXT_SIZE];
    char text[ERROR_TEXT_SIZE_MAX + 1];
    if (operation->silent) {
        return;
    }
    client->outstanding--;
    worker->outstanding--;
    if (worker->giving_up) {
        fail_attempt(client, operation, "(unanswered)", connection->may_have_sent);
        return;
    }
    address_format(&connection->address, address);
    (void)snprintf(text, sizeof(text), "(%s): %.90s",
                   connection->abandoned ? "timed out" : "connection lost", address);
    fail_attempt(client, operation, text, connection->may_have_sent);
}

static void on_down(struct connection *connection, const char *reason, bool was_up)
{
    struct client *client = connection->owner;
    struct worker *worker = client->worker;
    if (worker->phase == PHASE_CONNECT &&
        (was_up || connection->attempts >= CONNECT_ATTEMPTS_MAX)) {
        char address[ADDRESS_TEXT_SIZE];
        char text[RUN_FAILURE_SIZE];
        address_format(&connection->address, address);
        (void)snprintf(text, sizeof(text), "cannot connect client %zu to %s: %s", client->index,
                       address, reason);
        run_fail(worker->run, text);
        ev_break(worker->loop, EVBREAK_ALL);
        return;
    }
    late_replies_make_room(worker, reason);
    answer_look_elsewhere(connection);
    connection_retry_after(connection, was_up ? RECONNECT_SOON_S : RECONNECT_LATER_S);
    if (worker->phase != PHASE_CONNECT) {
        worker_proceed(worker, client);
    }
}

static void on_retry(struct connection *connection)
{
    connection_open(connection);
}

const struct connection_events *answer_events(void)
{
    static const struct connection_events events = {
        .up = on_up,
        .item = reads_take_item,
        .reply = on_reply,
        .replies_end = on_replies_end,
        .lost = on_lost,
        .down = on_down,
        .retry = on_retry,
    };
    return &events;
}
