/*
 * A simulated machine: its clocks, its disk, and the torc-node that runs on it. One more host has
 * all clients.
 */
#ifndef TORC_TESTS_SIM_REAL_HOST_H
#define TORC_TESTS_SIM_REAL_HOST_H

#include "tests/sim/real/fiber.h"

#define NODE_HOSTS 5
#define CLIENT_HOST NODE_HOSTS
#define HOSTS (NODE_HOSTS + 1)
#define CLIENT_PORT 7001
#define DIRECT_PORT 8001
#define SENTINEL_PORT 26379
#define EXIT_LOST_COPIES 3
#define WALL_CLOCK_START_MS UINT64_C(1700000000000)

struct file;
struct node;
struct watcher;

struct host {
    unsigned index;
    char name[16];
    char address[16];
    double clock_rate;   /* of the monotonic clock */
    uint64_t booted;     /* what that clock showed when the run began */
    uint64_t wall_ahead; /* of the true time */
    struct file *files;
    bool disk_full;
    uint64_t state_failed_at;        /* the last write that met that full disk; 0 = none */
    bool is_off;                     /* without power: nothing answers */
    struct process *process;         /* the last one; NULL = none yet */
    struct node *node;               /* of that process. Faults may look at it, checkers must not */
    struct watcher *watcher;         /* of that process */
    struct process *watcher_process; /* the last one that has begun to send; NULL = none */
    uint64_t
        watcher_delay; /* from the end of the node to the farewell; NEVER = it has no watcher */
    bool may_end;      /* its process was told to stop */
    bool may_fail;     /* to do that in order */
    int exit_code;     /* of the last process that has ended by itself */
    bool was_killed;   /* or has crashed */
};

void hosts_init(uint64_t wall_skew_max);
struct host *host_at(unsigned index);
/* That of the running fiber. */
struct host *host_self(void);
uint64_t host_monotonic_ns(const struct host *host);
uint64_t host_wall_ns(const struct host *host);

/* Starts torc-node. `options` are words with a blank between them. */
void host_start(struct host *host, const char *options);
bool host_runs(const struct host *host);
/* Ends the process at once. If `power_lost`, its peers are told nothing, and no watcher runs. */
void host_kill(struct host *host, bool power_lost);
/* The process begins to end: its control thread runs no more, but the other threads do. */
void host_end_control_thread(struct host *host);
/* The watcher takes the node for ended, and sends the farewell after its delay. */
void host_wake_watcher(struct host *host);
/* The running thread crashes: the node's handler runs, and the process ends. */
_Noreturn void host_crash_here(void);
/* Before a run fails: prints the threads that wait for a lock or poll, with their stacks. */
void hosts_show_waiting_threads(void);
/* As SIGTERM does. */
void host_ask_to_stop(struct host *host);
/* As SIGRTMIN+3 does. */
void host_ask_to_stop_together(struct host *host);

#endif
