#include "bench/torc_bench/worker.h"

#include "base/error.h"
#include "base/min_max.h"
#include "bench/torc_bench/answer.h"
#include "bench/torc_bench/clock.h"
#include "bench/torc_bench/issue.h"
#include "bench/torc_bench/last_reads.h"
#include "bench/torc_bench/late_replies.h"
#include "bench/torc_bench/patience.h"
#include "bench/torc_bench/reads.h"
#include "bench/torc_bench/retries.h"
#include "bench/torc_bench/sentinels.h"
#include "bench/torc_bench/survey.h"
#include "bench/torc_bench/unsent.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/timerfd.h>
#include <unistd.h>

#define CONNECTS_PER_ROUND 32
#define READ_SIZE (64u * 1024)
#define FEED_SIZE_MIN (4u * 1024)
#define DRAIN_S 3.0 /* how long the last replies are waited for */

static void flush_dirty(struct worker *worker)
{
    /* Flushing may break a connection, whose client then stages elsewhere: the list may grow. */
    for (size_t i = 0; i < worker->dirty_count; i++) {
        connection_flush(worker->dirty[i]);
    }
    worker->dirty_count = 0;
}

/* Leaves the loop when the phase has nothing left to send and nothing to wait for. */
static void end_phase_when_done(struct worker *worker)
{
    if (atomic_load_explicit(&worker->run->failed, memory_order_relaxed) ||
        (worker->outstanding == 0 && worker->phase != PHASE_CONNECT && issue_exhausted(worker))) {
        ev_break(worker->loop, EVBREAK_ALL);
    }
}

void worker_proceed(struct worker *worker, struct client *client)
{
    if (client != NULL) {
        patience_settle(client);
    }
    issue(worker, client);
    flush_dirty(worker);
    end_phase_when_done(worker);
}

struct connection *worker_connection(struct client *client, const struct address *address,
                                     size_t index)
{
    struct worker *worker = client->worker;
    if (index >= client->connection_capacity) {
        size_t capacity = index + 4;
        struct connection **connections =
            realloc(client->connections, capacity * sizeof(client->connections[0]));
        if (connections == NULL) {
            run_fail(worker->run, "out of memory");
            return NULL;
        }
        memset(connections + client->connection_capacity, 0,
               (capacity - client->connection_capacity) * sizeof(connections[0]));
        client->connections = connections;
        client->connection_capacity = capacity;
    }
    if (client->connections[index] == NULL) {
        struct connection *connection = connection_create(&worker->context, client, address);
        if (connection == NULL) {
            run_fail(worker->run, "out of memory");
            return NULL;
        }
        client->connections[index] = connection;
        connection_open(connection);
    }
    return client->connections[index];
}

void worker_abandon(struct client *client)
{
    for (size_t i = 0; i < client->connection_capacity; i++) {
        struct connection *connection = client->connections[i];
        if (connection == NULL || connection->count == 0) {
            continue;
        }
        /* A closed connection has turned to the next server already, and has not tried it yet. */
        const bool has_tried = connection->state != CONNECTION_CLOSED;
        connection = late_replies_keep(client->worker, connection);
        client->connections[i] = connection;
        connection_abandon(connection);
        if (has_tried) {
            answer_look_elsewhere(connection);
        }
    }
    assert(client->outstanding == client->pausing);
}

void worker_advance_interval(struct worker *worker)
{
    const uint64_t elapsed_ns = worker->context.now_ns - worker->start_ns;
    worker->interval = history_at(worker->history, elapsed_ns);
    const uint64_t length_ns = history_interval_ns(worker->history);
    worker->interval_end_ns = worker->context.now_ns - elapsed_ns % length_ns + length_ns;
}

static void hand_over_stats(struct worker *worker)
{
    struct run *run = worker->run;
    if (worker->phase != PHASE_RUN) {
        stats_drop_measurements(&worker->stats);
    }
    (void)pthread_mutex_lock(&run->mutex);
    stats_merge(&run->collected, &worker->stats);
    (void)pthread_mutex_unlock(&run->mutex);
    stats_init(&worker->stats);
}

static void on_publish(struct ev_loop *loop, ev_timer *watcher, int revents)
{
    (void)loop;
    (void)revents;
    hand_over_stats(watcher->data);
}

/* The clients leave their connections, so that no late reply counts in the next phase. */
void worker_give_up(struct worker *worker)
{
    worker->context.now_ns = clock_now_ns();
    worker->giving_up = true;
    retries_give_up(worker);
    for (size_t i = 0; i < worker->client_capacity; i++) {
        worker_abandon(&worker->clients[i]);
        patience_settle(&worker->clients[i]);
    }
    worker->giving_up = false;
    ev_break(worker->loop, EVBREAK_ALL);
}

static void begin_stop(struct worker *worker)
{
    if (worker->stopping) {
        return;
    }
    worker->context.now_ns = clock_now_ns();
    worker->stopping = true;
    if (worker->phase == PHASE_RUN) {
        unsent_count_at_end(worker);
        worker->end_ns = worker->context.now_ns;
    }
    ev_timer_stop(worker->loop, &worker->deadline);
    ev_timer_set(&worker->deadline, DRAIN_S + worker->run->options->timeout_ms / 1e3, 0.0);
    ev_timer_start(worker->loop, &worker->deadline);
    end_phase_when_done(worker);
}

static void on_deadline(struct ev_loop *loop, ev_timer *watcher, int revents)
{
    struct worker *worker = watcher->data;
    (void)loop;
    (void)revents;
    if (worker->stopping) {
        worker_give_up(worker);
    } else {
        begin_stop(worker);
    }
}

void worker_adopt_map(struct worker *worker)
{
    struct run *run = worker->run;
    if (atomic_load(&run->map_generation) == worker->map_generation) {
        return;
    }
    (void)pthread_mutex_lock(&run->mutex);
    worker->map_generation = run->map_generation;
    const int result = slot_map_adopt(&worker->map, &run->map);
    (void)pthread_mutex_unlock(&run->mutex);
    if (result != TORC_OK) {
        run_fail(run, torc_strerror(result));
    }
}

static void on_wake(struct ev_loop *loop, ev_async *watcher, int revents)
{
    struct worker *worker = watcher->data;
    struct run *run = worker->run;
    (void)loop;
    (void)revents;
    worker_adopt_map(worker);
    if (atomic_load(&run->stop) && worker->phase != PHASE_LAST_READS) {
        begin_stop(worker);
    }
    if (atomic_load(&run->failed)) {
        ev_break(worker->loop, EVBREAK_ALL);
    }
}

static void on_schedule(struct ev_loop *loop, ev_io *watcher, int revents)
{
    struct worker *worker = watcher->data;
    uint64_t expirations = 0;
    (void)loop;
    (void)revents;
    if (read(worker->schedule_fd, &expirations, sizeof(expirations)) != sizeof(expirations)) {
        return; /* re-armed since */
    }
    worker->schedule_armed_ns = 0;
    worker->context.now_ns = clock_now_ns();
    worker_proceed(worker, NULL);
}

static void on_leisure(struct ev_loop *loop, ev_idle *watcher, int revents)
{
    struct worker *worker = watcher->data;
    (void)revents;
    ev_idle_stop(loop, watcher);
    worker->context.now_ns = clock_now_ns();
    issue_at_leisure(worker);
    worker_proceed(worker, NULL);
}

static void connect_all(struct worker *worker)
{
    const struct run *run = worker->run;
    bool owns[SLOT_MAP_SERVERS_MAX];
    slot_map_find_owners(&worker->map, owns);
    for (size_t i = 0; i < worker->client_count && !atomic_load(&run->failed); i++) {
        struct client *client = &worker->clients[i];
        /* Separate clients answer their handshakes at once. If this thread first began thousands,
         * a server would take them for stalled. */
        if (i % CONNECTS_PER_ROUND == CONNECTS_PER_ROUND - 1) {
            ev_run(worker->loop, EVRUN_NOWAIT);
        }
        if (!options_use_map(run->options)) {
            worker->connecting++;
            (void)worker_connection(client, &run->seeds.items[client->seed], 0);
            continue;
        }
        for (size_t server = 0; server < worker->map.server_count; server++) {
            if (owns[server]) {
                worker->connecting++;
                (void)worker_connection(client, &worker->map.servers[server], server);
            }
        }
    }
    if (worker->connecting > 0 && !atomic_load(&run->failed)) {
        ev_run(worker->loop, 0);
    }
}

static uint64_t timeval_ns(struct timeval value)
{
    return (uint64_t)value.tv_sec * 1000000000 + (uint64_t)value.tv_usec * 1000;
}

static void run_phase(struct worker *worker, enum worker_phase phase)
{
    worker->phase = phase;
    worker->stopping = atomic_load(&worker->run->stop) && phase != PHASE_LAST_READS;
    worker->context.now_ns = clock_now_ns();
    if (!worker->stopping) {
        worker_proceed(worker, NULL);
        if (worker->outstanding > 0 || !issue_exhausted(worker)) {
            ev_run(worker->loop, 0);
        }
    }
    ev_timer_stop(worker->loop, &worker->deadline);
    ev_idle_stop(worker->loop, &worker->leisure);
}

/* The requests are dealt to the workers in turn. A trace goes on where the warm-up has ended. */
static void run_workload(struct worker *worker, enum worker_phase phase, struct run_length length)
{
    const struct run *run = worker->run;
    const unsigned threads = run->options->threads;
    worker->issued = 0;
    worker->budget = UINT64_MAX;
    worker->trace_first = worker->trace_next;
    worker->trace_end = run->trace.count;
    if (length.requests > 0) {
        worker->budget = length.requests / threads + (worker->index < length.requests % threads);
        worker->trace_end = min_u64(worker->trace_first + length.requests, run->trace.count);
    }
    if (length.seconds > 0.0) {
        ev_now_update(worker->loop);
        ev_timer_set(&worker->deadline, length.seconds, 0.0);
        ev_timer_start(worker->loop, &worker->deadline);
    }
    worker->start_ns = clock_now_ns();
    run_phase(worker, phase);
}

static void warm_up(struct worker *worker)
{
    const struct bench_options *options = worker->run->options;
    worker->rates = (struct schedule){.steps = {options->schedule.steps[0]}, .count = 1};
    run_workload(worker, PHASE_WARMUP, options->warmup);
    hand_over_stats(worker);
}

/* For what only the measured part records. False without memory. */
static bool create_records(struct worker *worker)
{
    const struct run *run = worker->run;
    if (run->options->html_path != NULL || run->options->json_path != NULL) {
        worker->history = calloc(1, sizeof(*worker->history));
        if (worker->history == NULL) {
            return false;
        }
        worker->interval_end_ns = 0;
    }
    if (run->mix.entry_count > 1) {
        worker->entries = entry_stats_create(run->mix.entry_count);
        return worker->entries != NULL;
    }
    return true;
}

static void run_measured(struct worker *worker)
{
    const struct bench_options *options = worker->run->options;
    struct rusage before;
    struct rusage after;
    if (!create_records(worker)) {
        run_fail(worker->run, "out of memory");
        return;
    }
    worker->rates = options->schedule;
    (void)getrusage(RUSAGE_THREAD, &before);
    run_workload(worker, PHASE_RUN, (struct run_length){options->seconds, options->requests});
    (void)getrusage(RUSAGE_THREAD, &after);
    worker->interval = NULL;
    worker->interval_end_ns = UINT64_MAX;
    if (worker->end_ns == 0) {
        worker->end_ns = clock_now_ns();
    }
    worker->cpu_user_ns = timeval_ns(after.ru_utime) - timeval_ns(before.ru_utime);
    worker->cpu_system_ns = timeval_ns(after.ru_stime) - timeval_ns(before.ru_stime);
}

static void read_all_keys(struct worker *worker)
{
    last_reads_start(worker);
    run_phase(worker, PHASE_LAST_READS);
    last_reads_stop(worker);
}

/* All workers leave it together; false when the run is over. */
static bool meet(struct worker *worker)
{
    (void)pthread_barrier_wait(&worker->run->barrier);
    const bool go_on = !atomic_load(&worker->run->failed);
    /* Nobody may fail before all have looked, or some would wait in vain at the next meeting. */
    (void)pthread_barrier_wait(&worker->run->barrier);
    ev_now_update(worker->loop);
    return go_on;
}

/* One worker asks the servers, while no worker sends anything. False when the run is over. */
static bool survey(struct worker *worker, enum moment moment)
{
    if (worker->index == 0) {
        survey_take(worker->run, moment);
    }
    return meet(worker);
}

static void finish_check(struct worker *worker)
{
    struct run *run = worker->run;
    /* A deposed master would answer the last reads with just the writes that are lost. */
    if (worker->index == 0 && run->options->sentinel != NULL) {
        run->lacks_master = !sentinels_await_master(run);
    }
    if (meet(worker) && !run->lacks_master) {
        read_all_keys(worker);
    }
    worker->stopping = true;
    /* The last reads of another worker may show that one of our replies is needed. */
    if (meet(worker)) {
        late_replies_await(worker);
    }
    hand_over_stats(worker);
}

static void *worker_main(void *argument)
{
    struct worker *worker = argument;
    struct run *run = worker->run;
    worker->phase = PHASE_CONNECT;
    connect_all(worker);
    bool go_on = meet(worker);
    if (go_on && run->loads) {
        uint64_t begin_ns = clock_now_ns();
        run_phase(worker, PHASE_LOAD);
        go_on = meet(worker);
        worker->load_ns = clock_now_ns() - begin_ns;
        hand_over_stats(worker);
    }
    if (run->options->timeout_ms > 0) {
        patience_init(worker);
    }
    if (go_on && options_have_warmup(run->options)) {
        warm_up(worker);
        go_on = meet(worker);
    }
    if (go_on && !run->options->only_load && survey(worker, MOMENT_BEFORE)) {
        atomic_store(&run->measuring, true);
        run_wake_main(run);
        run_measured(worker);
    }
    hand_over_stats(worker);
    go_on = go_on && meet(worker);
    atomic_store(&run->has_measured, true);
    if (go_on && survey(worker, MOMENT_AFTER) && run->check != NULL) {
        finish_check(worker);
    }
    atomic_fetch_sub(&run->running, 1);
    run_wake_main(run);
    return NULL;
}

static void init_watchers(struct worker *worker)
{
    ev_async_init(&worker->wake, on_wake);
    ev_timer_init(&worker->publish, on_publish, 1.0, 1.0);
    ev_init(&worker->deadline, on_deadline);
    ev_io_init(&worker->schedule, on_schedule, worker->schedule_fd, EV_READ);
    ev_idle_init(&worker->leisure, on_leisure);
    ev_set_priority(&worker->leisure, EV_MINPRI);
    worker->leisure.data = worker;
    worker->wake.data = worker;
    worker->publish.data = worker;
    worker->deadline.data = worker;
    worker->schedule.data = worker;
    retries_init(worker);
    ev_async_start(worker->loop, &worker->wake);
    ev_timer_start(worker->loop, &worker->publish);
    if (worker->schedule_fd >= 0) {
        ev_io_start(worker->loop, &worker->schedule);
    }
}

/* Clients are dealt to the workers in turn. */
static int init_clients(struct worker *worker)
{
    const struct bench_options *options = worker->run->options;
    size_t threads = options->threads;
    worker->client_count = (options->clients - worker->index + threads - 1) / threads;
    worker->client_capacity = (worker->run->clients_max - worker->index + threads - 1) / threads;
    worker->clients = calloc(worker->client_capacity, sizeof(worker->clients[0]));
    if (worker->clients == NULL) {
        return TORC_ENOMEM;
    }
    for (size_t i = 0; i < worker->client_capacity; i++) {
        worker->clients[i].worker = worker;
        worker->clients[i].index = i * threads + worker->index;
        worker->clients[i].seed = worker->clients[i].index % worker->run->seeds.count;
        /* The clients that an open loop adds have no share of the keys. */
        worker->clients[i].next_key =
            i < worker->client_count ? worker->clients[i].index : options->keys;
    }
    return TORC_OK;
}

int worker_init(struct worker *worker, struct run *run, unsigned index)
{
    const struct bench_options *options = run->options;
    memset(worker, 0, sizeof(*worker));
    worker->run = run;
    worker->index = index;
    worker->schedule_fd = -1;
    worker->interval_end_ns = UINT64_MAX;
    slot_map_init(&worker->map);
    stats_init(&worker->stats);
    prng_init(&worker->prng, options->seed + index);
    size_t feed = min_u64(run->dataset.mean_size * 4, READ_SIZE);
    worker->loop = ev_loop_new(EVFLAG_AUTO);
    worker->context = (struct connection_context){
        .loop = worker->loop,
        .credentials = &run->credentials,
        .events = answer_events(),
        .stats = &worker->stats,
        .read_buffer = malloc(READ_SIZE),
        .read_size = READ_SIZE,
        .is_memcached = options->memcached,
        .shows_items = reads_need_items(run),
        .timeout_ms = options->timeout_ms,
        .feed_size = feed < FEED_SIZE_MIN ? FEED_SIZE_MIN : feed,
    };
    if (worker->loop == NULL || worker->context.read_buffer == NULL ||
        init_clients(worker) != TORC_OK || late_replies_init(worker) != TORC_OK ||
        slot_map_adopt(&worker->map, &run->map) != TORC_OK) {
        worker_deinit(worker);
        return TORC_ENOMEM;
    }
    if (options->rate > 0.0) {
        worker->schedule_fd = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
        if (worker->schedule_fd < 0) {
            worker_deinit(worker);
            return TORC_EIO;
        }
    }
    init_watchers(worker);
    return TORC_OK;
}

void worker_deinit(struct worker *worker)
{
    for (size_t i = 0; worker->clients != NULL && i < worker->client_capacity; i++) {
        struct client *client = &worker->clients[i];
        for (size_t j = 0; j < client->connection_capacity; j++) {
            connection_destroy(client->connections[j]);
        }
        free(client->connections);
    }
    late_replies_deinit(worker);
    free(worker->clients);
    free(worker->dirty);
    free(worker->history);
    free(worker->entries);
    buf_deinit(&worker->retries);
    buf_deinit(&worker->routing_key);
    timeline_deinit(&worker->timeline);
    free(worker->context.read_buffer);
    slot_map_deinit(&worker->map);
    if (worker->schedule_fd >= 0) {
        (void)close(worker->schedule_fd);
    }
    if (worker->loop != NULL) {
        ev_loop_destroy(worker->loop);
    }
}

int worker_start(struct worker *worker)
{
    return pthread_create(&worker->thread, NULL, worker_main, worker) == 0 ? TORC_OK : TORC_EAGAIN;
}

void worker_join(struct worker *worker)
{
    (void)pthread_join(worker->thread, NULL);
}

void worker_wake(struct worker *worker)
{
    ev_async_send(worker->loop, &worker->wake);
}
