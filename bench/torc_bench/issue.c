#include "bench/torc_bench/issue.h"

#include "base/error.h"
#include "bench/torc_bench/check.h"
#include "bench/torc_bench/patience.h"
#include "bench/torc_bench/unsent.h"
#include "ring/slot.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/timerfd.h>
#include <xxhash.h>

#define LOAD_BATCH_MAX 64
#define LOAD_BATCH_BYTES (256u * 1024)
#define CONNECTS_AT_LEISURE 16

static const char asking[] = "*1\r\n$6\r\nASKING\r\n";

static uint64_t draw_key(const struct run *run, struct prng *prng)
{
    return run->options->zipf_exponent > 0.0 ? zipf_next(&run->zipf, prng) - 1
                                             : prng_below(prng, run->options->keys);
}

const uint64_t *issue_keys(struct worker *worker, const struct operation *operation)
{
    const struct run *run = worker->run;
    const size_t count = run->mix.entries[operation->entry].template.key_count;
    worker->keys[0] = operation->key;
    if (count > 1 && worker->keys_seed != operation->hash) {
        struct prng prng;
        prng_init(&prng, operation->hash);
        worker->keys_seed = operation->hash;
        for (size_t i = 1; i < count; i++) {
            worker->keys[i] = draw_key(run, &prng);
        }
    }
    return worker->keys;
}

/* Commands without a key are spread over the servers by the key that was drawn for them. */
static uint16_t slot_of_operation(struct worker *worker, const struct operation *operation)
{
    const struct run *run = worker->run;
    const struct mix_entry *entry = &run->mix.entries[operation->entry];
    if (operation->kind != OPERATION_COMMANDS || entry->routing_word == 0) {
        char text[DATASET_KEY_SIZE_MAX];
        return slot_of_key(dataset_key(&run->dataset, operation->key, text));
    }
    struct buf *key = &worker->routing_key;
    buf_reset(key, SIZE_MAX);
    template_write_word(&entry->template, entry->routing_word, issue_keys(worker, operation), key);
    return slot_of_key(buf_bytes(key));
}

/* NULL when the run has failed. */
static struct connection *route(struct client *client, const struct operation *operation)
{
    struct worker *worker = client->worker;
    if (!options_use_map(worker->run->options)) {
        return client->connection_capacity > 0
                   ? client->connections[0]
                   : worker_connection(client, &worker->run->seeds.items[client->seed], 0);
    }
    /* Another worker may have written this key at a new master already. The old one would be blamed
     * for lacking that write. */
    if (TORC_UNLIKELY(worker->run->check != NULL)) {
        worker_adopt_map(worker);
    }
    uint16_t server = worker->map.owners[slot_of_operation(worker, operation)];
    if (server == SLOT_MAP_NONE) {
        server = 0; /* whoever it is will say where the slot is, or that nobody serves it */
    }
    return worker_connection(client, &worker->map.servers[server], server);
}

static void append_commands(struct worker *worker, struct buf *out,
                            const struct operation *operation)
{
    const struct mix_entry *entry = &worker->run->mix.entries[operation->entry];
    template_write(&entry->template, issue_keys(worker, operation), out);
}

static void append_set(const struct run *run, struct buf *out, const struct operation *operation)
{
    if (run->check != NULL) {
        check_append_write(run, out, operation);
    } else {
        request_append_set(&run->format, out, operation->key);
    }
}

static void append_request(struct worker *worker, struct buf *out,
                           const struct operation *operation)
{
    switch (operation->kind) {
    case OPERATION_GET: request_append_get(&worker->run->format, out, operation->key); break;
    case OPERATION_SET: append_set(worker->run, out, operation); break;
    default: append_commands(worker, out, operation); break;
    }
}

static void mark_dirty(struct worker *worker, struct connection *connection)
{
    if (connection->dirty) {
        return;
    }
    if (worker->dirty_count == worker->dirty_capacity) {
        size_t capacity = worker->dirty_capacity > 0 ? worker->dirty_capacity * 2 : 64;
        struct connection **dirty = realloc(worker->dirty, capacity * sizeof(worker->dirty[0]));
        if (dirty == NULL) {
            run_fail(worker->run, "out of memory");
            return;
        }
        worker->dirty = dirty;
        worker->dirty_capacity = capacity;
    }
    connection->dirty = true;
    worker->dirty[worker->dirty_count++] = connection;
}

static void stage(struct client *client, struct connection *connection,
                  const struct operation *operation)
{
    struct worker *worker = client->worker;
    if (connection_push(connection, operation) != TORC_OK) {
        run_fail(worker->run, "out of memory");
        return;
    }
    /* A write that is sent again has had its pause. Another one would use up its timeout. */
    if (connection->state == CONNECTION_CLOSED && (connection->abandoned || operation->is_retry)) {
        connection_open(connection);
    }
    append_request(worker, &connection->out, operation);
    client->outstanding++;
    worker->outstanding++;
    mark_dirty(worker, connection);
}

void issue_operation(struct client *client, const struct operation *operation)
{
    struct connection *connection = route(client, operation);
    if (connection != NULL) {
        stage(client, connection, operation);
    }
}

void issue_again(struct client *client, const struct operation *operation, uint16_t server,
                 enum redirect_kind kind)
{
    struct worker *worker = client->worker;
    struct connection *connection = worker_connection(client, &worker->map.servers[server], server);
    if (connection == NULL) {
        return;
    }
    if (kind == REDIRECT_ASK) {
        if (connection_push(connection, &(struct operation){.silent = true}) != TORC_OK) {
            run_fail(worker->run, "out of memory");
            return;
        }
        buf_append(&connection->out, asking, sizeof(asking) - 1);
    }
    struct operation again = *operation;
    again.attempts++;
    again.aborted = false;
    if (again.kind == OPERATION_COMMANDS) {
        again.earlier_replies = (uint8_t)(worker->run->mix.entries[again.entry].command_count - 1);
    }
    stage(client, connection, &again);
}

/* The loading and the last reads go through all keys. */
static void issue_next_keys(struct worker *worker, struct client *client)
{
    const struct bench_options *options = worker->run->options;
    uint64_t batch = LOAD_BATCH_BYTES / (worker->run->dataset.mean_size + 1);
    batch = batch < 1 ? 1 : batch > LOAD_BATCH_MAX ? LOAD_BATCH_MAX : batch;
    if (client->outstanding > 0 || worker->stopping) {
        return;
    }
    const bool loads = worker->phase == PHASE_LOAD;
    while (batch > 0 && client->next_key < options->keys) {
        struct operation operation = {
            .key = client->next_key, .kind = loads ? OPERATION_SET : OPERATION_GET, .load = loads};
        client->next_key += options->clients;
        if (!loads && !check_needs_last_read(worker->run->check, operation.key)) {
            continue;
        }
        if (worker->run->check != NULL) {
            check_begin(worker, &operation);
        }
        issue_operation(client, &operation);
        batch--;
    }
}

/* Maps 64 random bits to a number below a bound of at most 32 bits, without a division. */
static uint64_t scale(uint64_t random, uint64_t bound)
{
    return ((random >> 32) * bound) >> 32;
}

static inline void draw_kind(struct worker *worker, struct operation *operation)
{
    const struct run *run = worker->run;
    const struct bench_options *options = run->options;
    const uint64_t random = prng_next(&worker->prng);
    if (run->mix.entry_count == 0) {
        const uint64_t ticket = scale(random, (uint64_t)options->ratio_set + options->ratio_get);
        operation->kind = ticket < options->ratio_set ? OPERATION_SET : OPERATION_GET;
    } else {
        operation->kind = OPERATION_COMMANDS;
        operation->hash = random;
        operation->entry = (uint8_t)mix_choose(&run->mix, scale(random, run->mix.total_weight));
        operation->earlier_replies =
            (uint8_t)(run->mix.entries[operation->entry].command_count - 1);
    }
}

void issue_draw_kind(struct worker *worker, struct operation *operation)
{
    draw_kind(worker, operation);
}

/* An operation of the mix. */
static struct operation draw(struct worker *worker, uint64_t start_ns)
{
    const struct run *run = worker->run;
    struct operation operation = {.start_ns = start_ns};
    draw_kind(worker, &operation);
    if (TORC_UNLIKELY(run->options->audit)) {
        /* The budgets of all workers add up to the number of keys. */
        operation.key = (worker->budget - 1) * run->options->threads + worker->index;
    } else {
        operation.key = draw_key(run, &worker->prng);
    }
    if (TORC_UNLIKELY(run->check != NULL)) {
        check_begin(worker, &operation);
    }
    return operation;
}

static void issue_closed(struct worker *worker, struct client *client)
{
    if (client->outstanding > 0 || worker->stopping) {
        return;
    }
    unsigned pipeline = worker->run->options->pipeline;
    for (unsigned i = 0; i < pipeline && worker->budget > 0; i++) {
        struct operation operation = draw(worker, worker->context.now_ns);
        worker->budget--;
        issue_operation(client, &operation);
    }
    if (worker->run->options->timeout_ms > 0 && client->outstanding > 0) {
        patience_start(client, worker->context.now_ns);
    }
}

/* Wakes the worker at that time. */
static void arm_schedule(struct worker *worker, uint64_t due_ns)
{
    if (worker->schedule_armed_ns == due_ns) {
        return;
    }
    const struct itimerspec when = {.it_value = {.tv_sec = (time_t)(due_ns / 1000000000),
                                                 .tv_nsec = (long)(due_ns % 1000000000)}};
    int result = timerfd_settime(worker->schedule_fd, TFD_TIMER_ABSTIME, &when, NULL);
    assert(result == 0);
    worker->schedule_armed_ns = due_ns;
}

/* The next client in turn that has room, or NULL. */
static struct client *client_with_room(struct worker *worker)
{
    unsigned pipeline = worker->run->options->pipeline;
    if (worker->outstanding >= (uint64_t)pipeline * worker->client_count) {
        return NULL;
    }
    for (size_t i = 0; i < worker->client_count; i++) {
        struct client *client = &worker->clients[worker->rotation];
        worker->rotation = worker->rotation + 1 < worker->client_count ? worker->rotation + 1 : 0;
        if (client->outstanding < pipeline) {
            return client;
        }
    }
    return NULL;
}

/* At most `connects` operations go to closed clients. */
static void issue_scheduled(struct worker *worker, unsigned connects)
{
    const bool impatient = worker->run->options->timeout_ms > 0;
    if (impatient && !worker->stopping) {
        unsent_skip_overdue(worker);
    }
    while (!worker->stopping && worker->budget > 0) {
        uint64_t due_ns = issue_due_ns(worker, worker->issued);
        if (due_ns > worker->context.now_ns) {
            arm_schedule(worker, due_ns);
            return;
        }
        struct client *client =
            impatient ? patience_take_client(worker, connects > 0) : client_with_room(worker);
        if (client == NULL) {
            if (worker->closed != NULL) {
                ev_idle_start(worker->loop, &worker->leisure);
            }
            return;
        }
        connects -= connects > 0;
        struct operation operation = draw(worker, due_ns);
        worker->budget--;
        worker->issued++;
        issue_operation(client, &operation);
        if (impatient) {
            patience_start(client, due_ns);
        }
    }
}

void issue_at_leisure(struct worker *worker)
{
    /* A handshake costs as much as all those connections. */
    issue_scheduled(worker, worker->context.credentials->tls != NULL ? 1 : CONNECTS_AT_LEISURE);
}

static void issue_trace(struct worker *worker)
{
    const struct run *run = worker->run;
    const struct bench_options *options = run->options;
    for (; !worker->stopping && worker->trace_next < worker->trace_end; worker->trace_next++) {
        struct bytes key = trace_key(&run->trace, worker->trace_next);
        struct operation operation = {
            .start_ns = worker->context.now_ns,
            .key = worker->trace_next,
            .hash = XXH3_64bits(key.data, key.size),
            .kind = OPERATION_GET,
        };
        struct client *client = issue_trace_client(worker, operation.hash);
        if (client == NULL) {
            continue;
        }
        if (options->rate > 0.0) {
            operation.start_ns = issue_trace_due_ns(worker, worker->trace_next);
            if (operation.start_ns > worker->context.now_ns) {
                arm_schedule(worker, operation.start_ns);
                return;
            }
        }
        if (client->outstanding >= options->pipeline) {
            return;
        }
        struct connection *connection = route(client, &operation);
        /* While a GET of this key is under way, whether this one hits is not decided yet. */
        if (connection == NULL || connection_waits_for(connection, OPERATION_GET, operation.hash)) {
            return;
        }
        stage(client, connection, &operation);
    }
}

void issue(struct worker *worker, struct client *client)
{
    const struct run *run = worker->run;
    if (worker_sends_workload(worker) && run->trace.count > 0) {
        issue_trace(worker);
        return;
    }
    if (worker_sends_workload(worker) && run->options->rate > 0.0) {
        issue_scheduled(worker, 0);
        return;
    }
    if (worker->phase == PHASE_CONNECT) {
        return;
    }
    size_t first = client != NULL ? (size_t)(client - worker->clients) : 0;
    size_t end = client != NULL ? first + 1 : worker->client_count;
    for (size_t i = first; i < end; i++) {
        if (!worker_sends_workload(worker)) {
            issue_next_keys(worker, &worker->clients[i]);
        } else {
            issue_closed(worker, &worker->clients[i]);
        }
    }
}

bool issue_exhausted(const struct worker *worker)
{
    const struct run *run = worker->run;
    if (worker->stopping) {
        return true;
    }
    if (worker_sends_workload(worker)) {
        return run->trace.count > 0 ? worker->trace_next >= worker->trace_end : worker->budget == 0;
    }
    for (size_t i = 0; i < worker->client_count; i++) {
        if (worker->clients[i].next_key < run->options->keys || worker->clients[i].has_keys_left) {
            return false;
        }
    }
    return true;
}
