/*
 * A worker: one thread, one libev loop, its share of the clients. It connects, loads the key space,
 * warms up, runs the workload, and with --check reads all keys; all workers go through these phases
 * together. bench/torc_bench/issue.h decides what is sent, bench/torc_bench/answer.h what happens
 * to it.
 */
#ifndef TORC_BENCH_WORKER_H
#define TORC_BENCH_WORKER_H

#include "base/attributes.h"
#include "base/prng.h"
#include "bench/torc_bench/connection.h"
#include "bench/torc_bench/history.h"
#include "bench/torc_bench/ledger.h"
#include "bench/torc_bench/run.h"

#include <ev.h>
#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum worker_phase { PHASE_CONNECT, PHASE_LOAD, PHASE_WARMUP, PHASE_RUN, PHASE_LAST_READS };

struct client {
    struct worker *worker;
    size_t index;                    /* among all clients of the run */
    size_t seed;                     /* any: which seed it is at */
    struct connection **connections; /* any: one; direct: by index of server, NULL until needed */
    size_t connection_capacity;
    unsigned outstanding; /* operations without a reply */
    unsigned pausing;     /* of those, writes that wait for their next attempt */
    uint64_t next_key;    /* to load, or to read last; then every clients-th */
    bool has_keys_left;   /* one of its last reads has failed */

    /* bench/torc_bench/patience.c */
    bool busy; /* its time runs */
    ev_timer patience;
    struct client *below; /* on the worker's stack of idle or closed clients */
};

/* bench/torc_bench/last_reads.c */
struct last_reads {
    ev_timer second;
    bool has_answer; /* these two: in this second */
    bool has_failure;
    unsigned silent_seconds; /* in a row */
    unsigned bad_seconds;
};

/* bench/torc_bench/late_replies.c */
struct late_replies {
    struct connection_context context;
    struct connection **connections; /* owned; the oldest first */
    size_t count;
    size_t capacity; /* 0 without --check */
};

struct worker {
    /* Main thread, before start and after join. */
    pthread_t thread;
    uint64_t start_ns; /* of the warm-up, then of the measured part */
    uint64_t end_ns;
    uint64_t load_ns;
    uint64_t cpu_user_ns; /* of this thread in the measured part */
    uint64_t cpu_system_ns;
    uint64_t first_hits; /* of reads, before the first miss; the warm-up counts too */
    bool has_missed;
    struct ledger_counts checked;
    struct timeline timeline;
    struct history *history;     /* NULL without --html or --json, and before the measured part */
    struct entry_stats *entries; /* NULL without a mix, and before the measured part */

    /* Worker thread. */
    struct run *run;
    unsigned index;
    enum worker_phase phase;
    bool stopping;  /* issue no more */
    bool giving_up; /* the last replies have not come in time */
    struct ev_loop *loop;
    ev_async wake;     /* main thread may send: stop, or a new map */
    ev_timer publish;  /* once a second */
    ev_timer deadline; /* end of the run, then end of the wait for the last replies */
    ev_io schedule;    /* timerfd of the open loop */
    int schedule_fd;   /* -1 = closed loop */
    uint64_t schedule_armed_ns;
    struct schedule rates;     /* of this phase */
    struct interval *interval; /* of the history, in which the last event has counted */
    uint64_t interval_end_ns;  /* UINT64_MAX while nothing is recorded */
    struct connection_context context;
    struct stats stats; /* since the last hand-over */
    struct slot_map map;
    uint64_t map_generation;
    struct client *clients;
    size_t client_count; /* that connect before the run */
    size_t client_capacity;
    struct client *idle, *closed; /* open loop with a timeout: see bench/torc_bench/patience.h */
    ev_idle leisure;           /* active while an operation waits for a closed client to connect */
    size_t rotation;           /* open loop: client to try next */
    struct connection **dirty; /* connections with something to flush */
    size_t dirty_count;
    size_t dirty_capacity;
    size_t connecting;  /* PHASE_CONNECT: connections not up yet */
    struct buf retries; /* these four: bench/torc_bench/retries.c */
    size_t retries_due; /* the oldest of those, whose pause is over */
    size_t retries_under_way;
    ev_timer retry_pause;
    struct last_reads last_reads;
    struct late_replies late;
    struct prng prng;
    uint64_t outstanding; /* of all clients */
    uint64_t budget;      /* operations left to issue */
    uint64_t issued;      /* open loop: operations issued */
    size_t trace_next;    /* trace: next request to look at */
    size_t trace_first;   /* of this phase */
    size_t trace_end;
    uint64_t keys[TEMPLATE_KEYS_MAX];          /* what issue_keys has drawn last */
    uint64_t keys_seed;                        /* from which it drew them */
    struct buf routing_key;                    /* of the commands that are being routed */
    char wrong_value[ERROR_TEXT_SIZE_MAX + 1]; /* what --verify or --check has found last */
};

/* Sets up loop and clients. 0, TORC_ENOMEM, TORC_EIO. */
int worker_init(struct worker *worker, struct run *run, unsigned index) TORC_MUST_USE;
void worker_deinit(struct worker *worker);
/* 0 or TORC_EAGAIN (no thread to be had). */
int worker_start(struct worker *worker) TORC_MUST_USE;
void worker_join(struct worker *worker);
/* Main thread: makes it look at run->stop and at the map. */
void worker_wake(struct worker *worker);

/* For bench/torc_bench/answer.c and bench/torc_bench/issue.c. */
/* Sends what may be sent now that `client` has room (NULL: any), and flushes. */
void worker_proceed(struct worker *worker, struct client *client);
/* The client's connection to a server, made and opened if new; NULL without
 * memory, which has been noted with run_fail. */
struct connection *worker_connection(struct client *client, const struct address *address,
                                     size_t index);
/* Takes over the run's map, if that is newer. */
void worker_adopt_map(struct worker *worker);
/* The client leaves each connection on which it waits. Its operations fail. */
void worker_abandon(struct client *client);
/* Ends the phase. All outstanding operations fail. */
void worker_give_up(struct worker *worker);
/* For worker_interval. */
void worker_advance_interval(struct worker *worker);

/* True in the phases that send the workload. */
static inline bool worker_sends_workload(const struct worker *worker)
{
    return worker->phase == PHASE_WARMUP || worker->phase == PHASE_RUN;
}

/* Where the present event counts for the charts; NULL if none are recorded. */
static inline struct interval *worker_interval(struct worker *worker)
{
    if (TORC_UNLIKELY(worker->context.now_ns >= worker->interval_end_ns)) {
        worker_advance_interval(worker);
    }
    return worker->interval;
}

#endif
