/*
 * torc-bench: load, latency and comparison harness for servers that speak RESP. This file prepares
 * the run, watches over the workers, and reports.
 */
#include "base/error.h"
#include "base/min_max.h"
#include "bench/torc_bench/check.h"
#include "bench/torc_bench/clock.h"
#include "bench/torc_bench/compare.h"
#include "bench/torc_bench/contact.h"
#include "bench/torc_bench/late_replies.h"
#include "bench/torc_bench/output.h"
#include "bench/torc_bench/report.h"
#include "bench/torc_bench/routing.h"
#include "bench/torc_bench/run.h"
#include "bench/torc_bench/sentinels.h"
#include "bench/torc_bench/topology.h"
#include "bench/torc_bench/warnings.h"
#include "bench/torc_bench/worker.h"
#include "bench/torc_bench/workload.h"

#include <math.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <unistd.h>

#define EXIT_GOOD 0
#define EXIT_OPERATIONS_FAILED 1
#define EXIT_USAGE 2
#define EXIT_CONNECT 3
#define EXIT_WRONG_DATA 4

#define PROGRESS_NS UINT64_C(1000000000)
#define MAP_REFRESH_MIN_NS UINT64_C(100000000)
#define SENTINEL_POLL_NS UINT64_C(1000000000) /* each question costs a Torc node some CPU */
#define FILES_SPARE 64                        /* descriptors besides the clients' connections */
#define FILES_PER_WORKER 3                    /* of its loop and its schedule */

/* Main thread. */
struct session {
    struct run *run;
    struct worker *workers;
    unsigned worker_count; /* started */
    int signal_fd;
    bool progress;
    bool interrupted;
    uint64_t measure_began_ns; /* 0 = not yet */
    uint64_t shown_ns;         /* when the last progress line was written */
    uint64_t map_asked_ns;
    uint64_t sentinel_asked_ns;
    uint64_t sentinel_turn;
    struct stats *total;
    struct stats *interval;
    struct histogram *scratch;
    struct timeline timeline;
    struct history *history; /* these two are NULL if the workers have none */
    struct entry_stats *entries;
    struct ledger_counts checked;
};

static void wake_workers(const struct session *session)
{
    for (unsigned i = 0; i < session->worker_count; i++) {
        worker_wake(&session->workers[i]);
    }
}

static void refresh_map(struct session *session)
{
    struct run *run = session->run;
    struct slot_map *fresh = malloc(sizeof(*fresh));
    char error[TOPOLOGY_ERROR_SIZE];
    if (fresh == NULL) {
        return;
    }
    slot_map_init(fresh);
    session->map_asked_ns = clock_now_ns();
    atomic_store(&run->map_wanted, false);
    const int fetched = run->options->sentinel != NULL ? sentinels_fetch_map(run, fresh, error)
                                                       : routing_fetch_map(run, fresh, error);
    if (fetched == TORC_OK) {
        (void)pthread_mutex_lock(&run->mutex);
        int result = slot_map_adopt(&run->map, fresh);
        run->map_generation++;
        (void)pthread_mutex_unlock(&run->mutex);
        if (result != TORC_OK) {
            run_fail(run, torc_strerror(result));
        }
        wake_workers(session);
    }
    slot_map_deinit(fresh);
    free(fresh);
}

/* A deposed master may go on without any error. With --check, each write that it takes is lost, so
 * a slow client would make the count too high. */
static void poll_sentinels(struct session *session, uint64_t now_ns)
{
    struct run *run = session->run;
    const uint64_t pause_ns = run->check != NULL ? MAP_REFRESH_MIN_NS : SENTINEL_POLL_NS;
    if (run->options->sentinel == NULL || atomic_load(&run->map_wanted) ||
        now_ns - session->sentinel_asked_ns < pause_ns) {
        return;
    }
    session->sentinel_asked_ns = now_ns;
    if (sentinels_name_other_master(run, session->sentinel_turn++)) {
        run_want_map(run);
    }
}

static void collect(struct session *session)
{
    struct run *run = session->run;
    (void)pthread_mutex_lock(&run->mutex);
    *session->interval = run->collected;
    stats_init(&run->collected);
    (void)pthread_mutex_unlock(&run->mutex);
    stats_merge(session->total, session->interval);
}

static void show_progress(struct session *session, uint64_t now_ns)
{
    collect(session);
    if (!session->progress) {
        return;
    }
    if (atomic_load(&session->run->has_measured)) {
        (void)fputs(session->run->check != NULL ? "reading all keys\n" : "asking the servers\n",
                    stderr);
        return;
    }
    if (!atomic_load(&session->run->measuring)) {
        if (session->total->warmed > 0) {
            (void)fprintf(stderr, "warming up: %llu operations\n",
                          (unsigned long long)session->total->warmed);
        } else if (session->run->loads) {
            (void)fprintf(stderr, "loading %10llu of %llu keys\n",
                          (unsigned long long)session->total->loaded,
                          (unsigned long long)session->run->options->keys);
        }
        return;
    }
    report_progress(session->interval, now_ns - session->shown_ns,
                    now_ns - session->measure_began_ns, session->scratch, stderr);
}

static void take_signal(struct session *session)
{
    struct signalfd_siginfo info;
    if (read(session->signal_fd, &info, sizeof(info)) != sizeof(info)) {
        return;
    }
    if (session->interrupted) {
        _exit(128 + (int)info.ssi_signo); /* asked twice: no report */
    }
    session->interrupted = true;
    atomic_store(&session->run->stop, true);
}

/* Until all workers have ended. */
static void watch(struct session *session)
{
    struct run *run = session->run;
    bool told_failure = false;
    bool told_stop = false;
    session->shown_ns = clock_now_ns();
    while (atomic_load(&run->running) > 0) {
        struct pollfd fds[] = {{.fd = run->wake_fd, .events = POLLIN},
                               {.fd = session->signal_fd, .events = POLLIN}};
        (void)poll(fds, 2, 100);
        if ((fds[0].revents & POLLIN) != 0) {
            uint64_t count = 0;
            ssize_t size = read(run->wake_fd, &count, sizeof(count));
            (void)size;
        }
        if ((fds[1].revents & POLLIN) != 0) {
            take_signal(session);
        }
        if (atomic_load(&run->failed) && !told_failure) {
            told_failure = true;
            wake_workers(session);
        }
        if (atomic_load(&run->stop) && !told_stop) {
            told_stop = true;
            wake_workers(session);
        }
        uint64_t now_ns = clock_now_ns();
        if (atomic_load(&run->measuring) && session->measure_began_ns == 0) {
            session->measure_began_ns = now_ns;
            session->shown_ns = now_ns;
            if (session->progress) {
                (void)fputs("measuring\n", stderr);
            }
        }
        poll_sentinels(session, now_ns);
        if (atomic_load(&run->map_wanted) && now_ns - session->map_asked_ns >= MAP_REFRESH_MIN_NS) {
            refresh_map(session);
        }
        if (now_ns - session->shown_ns >= PROGRESS_NS) {
            show_progress(session, now_ns);
            session->shown_ns = now_ns;
        }
    }
    collect(session);
}

/* Signals are blocked in all threads and read from a descriptor by this one. -1 on failure. */
static int open_signals(void)
{
    sigset_t set;
    (void)sigemptyset(&set);
    (void)sigaddset(&set, SIGINT);
    (void)sigaddset(&set, SIGTERM);
    (void)pthread_sigmask(SIG_BLOCK, &set, NULL);
    return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

/* Takes all that the hard limit allows, and returns that. */
static uint64_t raise_file_limit(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return UINT64_MAX;
    }
    const struct rlimit raised = {limit.rlim_max, limit.rlim_max};
    return setrlimit(RLIMIT_NOFILE, &raised) == 0 ? limit.rlim_max : limit.rlim_cur;
}

/* The servers to which one client may be connected. */
static size_t count_servers_of_client(const struct run *run)
{
    if (run->options->sentinel != NULL) {
        return 2; /* the master, and after a failover its successor */
    }
    return run->options->mode == MODE_DIRECT ? run->map.server_count : 1;
}

/* An open loop with a timeout adds clients. It needs one for each operation of a timeout, and as
 * many again to catch up when torc-bench itself was late. The connections that wait for late
 * replies get only the descriptors that the clients leave. */
static void share_descriptors(struct run *run)
{
    const struct bench_options *options = run->options;
    const size_t servers = count_servers_of_client(run);
    const size_t spare = FILES_SPARE + (size_t)options->threads * FILES_PER_WORKER;
    const double added = ceil(2 * options->rate * options->timeout_ms / 1e3);
    const size_t clients = (size_t)fmin(options->clients + added, OPTIONS_CLIENTS_MAX);
    const size_t late = options->check ? LATE_CONNECTIONS_MAX : 0;
    const uint64_t room = beyond(raise_file_limit(), spare);
    run->clients_max = max_u64(options->clients, min_u64(clients, room / servers));
    run->late_connections_max = min_u64(late, beyond(room, clients * servers));
}

/* Everything but the servers. 0, or the exit status with the complaint made. */
static int prepare_workload(struct run *run)
{
    char error[WORKLOAD_ERROR_SIZE];
    if (workload_init(run, error) != TORC_OK) {
        complain(error);
        return EXIT_USAGE;
    }
    warn_before_run(run);
    if (run->trace.lines_left_out > 0) {
        (void)snprintf(error, sizeof(error),
                       "replaying %zu reads of GET, GETEX and MGET; %zu other lines of the "
                       "trace are left out",
                       run->trace.count, run->trace.lines_left_out);
        complain(error);
    }
    return EXIT_GOOD;
}

static int prepare_servers(struct run *run)
{
    switch (contact_servers(run)) {
    case TORC_OK: return EXIT_GOOD;
    case TORC_EREPLY: return EXIT_OPERATIONS_FAILED;
    case TORC_EINVAL: return EXIT_USAGE;
    default: return EXIT_CONNECT;
    }
}

/* Takes over the records of the first worker, and adds those of the others. */
static void gather_records(struct session *session)
{
    struct worker *first = &session->workers[0];
    session->timeline = first->timeline;
    session->history = first->history;
    session->entries = first->entries;
    session->checked = first->checked;
    if (session->run->check != NULL) {
        check_count_keys(session->run->check, &session->checked);
    }
    first->timeline = (struct timeline){0};
    first->history = NULL;
    first->entries = NULL;
    for (unsigned i = 1; i < session->worker_count; i++) {
        const struct worker *worker = &session->workers[i];
        if (timeline_merge(&session->timeline, &worker->timeline) != TORC_OK) {
            run_fail(session->run, "out of memory");
        }
        ledger_counts_merge(&session->checked, &worker->checked);
        if (session->history != NULL) {
            history_merge(session->history, worker->history);
        }
        for (size_t j = 0; session->entries != NULL && j < session->run->mix.entry_count; j++) {
            histogram_merge(&session->entries[j].latency, &worker->entries[j].latency);
            session->entries[j].unsent += worker->entries[j].unsent;
            session->entries[j].failed += worker->entries[j].failed;
            session->entries[j].aborted += worker->entries[j].aborted;
        }
    }
}

/* Runs all workers to their end. 0, or the exit status with the complaint made. */
static int run_workers(struct session *session)
{
    struct run *run = session->run;
    unsigned threads = run->options->threads;
    unsigned made = 0;
    int result = TORC_OK;
    for (; made < threads && result == TORC_OK; made++) {
        result = worker_init(&session->workers[made], run, made);
    }
    if (result != TORC_OK) {
        made--; /* it has cleaned up after itself */
        complain("cannot set up a worker thread");
        goto done;
    }
    atomic_store(&run->running, threads);
    for (unsigned i = 0; i < threads; i++) {
        if (worker_start(&session->workers[i]) != TORC_OK) {
            /* Those started wait at the barrier for this one: there is no orderly way back. */
            complain("--threads: the system has no more threads to give");
            exit(EXIT_USAGE);
        }
        session->worker_count++;
    }
    watch(session);
    for (unsigned i = 0; i < threads; i++) {
        worker_join(&session->workers[i]);
    }
    if (!atomic_load(&run->failed)) {
        gather_records(session);
    }
    if (run->failure[0] != '\0') {
        complain(run->failure);
        result = TORC_ECONNECT;
    }
done:
    for (unsigned i = 0; i < made; i++) {
        worker_deinit(&session->workers[i]);
    }
    return result == TORC_OK ? EXIT_GOOD : EXIT_CONNECT;
}

static struct report make_report(const struct session *session)
{
    const struct run *run = session->run;
    struct report report = {
        .options = run->options,
        .stats = session->total,
        .timeline = &session->timeline,
        .loads = run->loads,
        .uses_tls = run->credentials.tls != NULL,
        .costs = &run->costs,
        .checked = run->check != NULL ? &session->checked : NULL,
        .dataset = &run->dataset,
        .mix = &run->mix,
        .entries = session->entries,
        .mean_size = run->dataset.mean_size,
        .version = TORC_VERSION,
        .trace_requests = run->trace.count,
        .servers =
            options_use_map(run->options) ? slot_map_owner_count(&run->map) : run->seeds.count,
        .interrupted = session->interrupted,
    };
    uint64_t start_ns = UINT64_MAX;
    uint64_t end_ns = 0;
    for (unsigned i = 0; i < session->worker_count; i++) {
        const struct worker *worker = &session->workers[i];
        report.cpu_user_ns += worker->cpu_user_ns;
        report.cpu_system_ns += worker->cpu_system_ns;
        report.load_ns = worker->load_ns > report.load_ns ? worker->load_ns : report.load_ns;
        start_ns = worker->start_ns < start_ns ? worker->start_ns : start_ns;
        end_ns = worker->end_ns > end_ns ? worker->end_ns : end_ns;
    }
    report.start_ns = start_ns;
    report.elapsed_ns = end_ns > start_ns ? end_ns - start_ns : 0;
    return report;
}

static int status_of(const struct session *session)
{
    const struct bench_options *options = session->run->options;
    const struct ledger_counts *checked = &session->checked;
    const uint64_t missing_keys =
        options->audit ? session->total->reads.misses : checked->missing_keys;
    if (checked->lost_writes > 0 || checked->stale_reads > 0 ||
        (options->missing_is_lost && missing_keys > 0)) {
        return EXIT_WRONG_DATA;
    }
    const bool lacks_keys = checked->missing_keys > 0 || checked->unread_keys > 0 ||
                            (options->audit && session->total->reads.hits < options->keys);
    return lacks_keys || session->total->failed > 0 ? EXIT_OPERATIONS_FAILED : EXIT_GOOD;
}

static int report_all(const struct session *session)
{
    struct report report = make_report(session);
    struct series series;
    if (session->history != NULL) {
        history_finish(session->history, report.elapsed_ns);
        series_from_history(&series, session->history, report.elapsed_ns);
        report.series = &series;
    }
    if (output_write(&report) != TORC_OK) {
        return EXIT_USAGE;
    }
    uint64_t first_hits = 0;
    for (unsigned i = 0; i < session->worker_count; i++) {
        const struct worker *worker = &session->workers[i];
        first_hits = worker->first_hits > first_hits ? worker->first_hits : first_hits;
    }
    warn_after_run(session->run, session->total, first_hits);
    return status_of(session);
}

static int run_bench(struct session *session)
{
    struct run *run = session->run;
    int status = prepare_workload(run);
    if (status == EXIT_GOOD) {
        status = prepare_servers(run);
    }
    if (status == EXIT_GOOD) {
        share_descriptors(run);
        status = run_workers(session);
    }
    if (status == EXIT_GOOD) {
        status = report_all(session);
    }
    return status;
}

static int measure(int argc, char **argv)
{
    struct bench_options options;
    char error[OPTIONS_ERROR_SIZE];
    if (options_parse(&options, argc, argv, error) != TORC_OK) {
        complain(error);
        return EXIT_USAGE;
    }
    if (options.help || options.version) {
        (void)fputs(options.help ? options_help() : "torc-bench " TORC_VERSION "\n", stdout);
        return EXIT_GOOD;
    }
    struct run *run = calloc(1, sizeof(*run));
    struct session session = {
        .run = run,
        .workers = calloc(options.threads, sizeof(struct worker)),
        .signal_fd = open_signals(),
        .progress = isatty(STDERR_FILENO) != 0 && !options.quiet,
        .total = malloc(sizeof(struct stats)),
        .interval = malloc(sizeof(struct stats)),
        .scratch = malloc(sizeof(struct histogram)),
    };
    int status = EXIT_CONNECT;
    if (run == NULL || session.workers == NULL || session.total == NULL ||
        session.interval == NULL || session.scratch == NULL) {
        complain("out of memory");
        goto done;
    }
    run->options = &options;
    run->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    slot_map_init(&run->map);
    stats_init(&run->collected);
    stats_init(session.total);
    (void)pthread_mutex_init(&run->mutex, NULL);
    (void)pthread_barrier_init(&run->barrier, NULL, options.threads);
    if (session.signal_fd < 0 || run->wake_fd < 0) {
        complain("no file descriptors left");
    } else {
        status = output_check(&options) == TORC_OK ? run_bench(&session) : EXIT_USAGE;
    }
    (void)pthread_barrier_destroy(&run->barrier);
    (void)pthread_mutex_destroy(&run->mutex);
    slot_map_deinit(&run->map);
    costs_deinit(&run->costs);
    workload_deinit(run);
    credentials_deinit(&run->credentials);
    (void)close(run->wake_fd);
done:
    timeline_deinit(&session.timeline);
    free(session.history);
    free(session.entries);
    free(session.scratch);
    free(session.interval);
    free(session.total);
    free(session.workers);
    free(run);
    return status;
}

int main(int argc, char **argv)
{
    if (argc > 1 && strcmp(argv[1], "compare") == 0) {
        return compare_files(argc - 1, argv + 1) == TORC_OK ? EXIT_GOOD : EXIT_USAGE;
    }
    return measure(argc, argv);
}
