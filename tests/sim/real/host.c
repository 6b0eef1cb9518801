#include "tests/sim/real/host.h"

#include "node/core/node.h"
#include "node/process.h"
#include "node/watcher/watcher_send.h"
#include "tests/sim/real/causes.h"
#include "tests/sim/real/disk.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/state_files.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define COMMAND_LINE_SIZE 1024
#define WORDS_MAX 64
#define CLOCK_RATE_ERROR 0.08 /* see docs/internals/proof.md */

static struct host hosts[HOSTS];

void hosts_init(uint64_t wall_skew_max)
{
    const bool drift = chance(0.3);
    for (unsigned i = 0; i < HOSTS; i++) {
        struct host *host = &hosts[i];
        host->index = i;
        snprintf(host->name, sizeof(host->name), "node %u", i);
        snprintf(host->address, sizeof(host->address), "127.0.0.%u", i + 1);
        host->clock_rate = drift ? 1 + CLOCK_RATE_ERROR * ((double)draw(0, 2) - 1) : 1;
        host->booted = draw(100 * SECOND, 100000 * SECOND);
        host->wall_ahead = i == CLIENT_HOST ? 0 : draw(0, wall_skew_max);
    }
}

struct host *host_at(unsigned index)
{
    assert(index < HOSTS);
    return &hosts[index];
}

struct host *host_self(void)
{
    return process_self() == NULL ? &hosts[CLIENT_HOST] : process_self()->host;
}

uint64_t host_monotonic_ns(const struct host *host)
{
    return host->booted * 1000 + (uint64_t)((double)world_read_clock_ns() * host->clock_rate);
}

uint64_t host_wall_ns(const struct host *host)
{
    return (WALL_CLOCK_START_MS * MS + host->wall_ahead) * 1000 + world_read_clock_ns();
}

/* ---- the process ---- */

static void end_process(struct host *host, bool power_lost);

static void *run_node(void *argument)
{
    struct host *host = host_self();
    char *words[WORDS_MAX] = {0};
    int count = 0;
    for (char *line = argument; line != NULL; count++) {
        assert(count + 1 < WORDS_MAX);
        words[count] = strsep(&line, " ");
    }
    const int code = process_run(
        host->node,
        &(struct process_setup){.argc = count, .argv = words, .watcher = host->watcher});
    host->exit_code = code;
    const bool is_expected =
        code == 0 || (code == EXIT_LOST_COPIES ? causes_explain_stall(host) : host->may_fail);
    if ((!is_expected || !host->may_end) && !host->process->lacked_memory) {
        fail("crash", "%s has ended with exit code %d", host->name, code);
    }
    trace("%s has ended", host->name);
    end_process(host, false);
    return NULL;
}

void host_start(struct host *host, const char *options)
{
    assert(!host_runs(host));
    char *line = world_allocate(COMMAND_LINE_SIZE);
    snprintf(line, COMMAND_LINE_SIZE,
             "torc-node --bind %s --port %d --protected-mode no --io poll %s", host->address,
             CLIENT_PORT, options);
    trace("%s starts: %s", host->name, line);
    causes_note_absence(host);
    host->is_off = host->may_end = host->may_fail = host->was_killed = host->disk_full = false;
    host->node = world_allocate(sizeof(*host->node));
    host->process = world_allocate(sizeof(*host->process));
    host->process->host = host;
    host->watcher = world_allocate(sizeof(*host->watcher));
    /* A late watcher meets the node's next run. */
    host->watcher_delay = chance(0.15) ? NEVER : draw(0, chance(0.7) ? 5 * MS : SECOND);
    fiber_start(host->process, "control", run_node, line);
}

bool host_runs(const struct host *host)
{
    return host->process != NULL && !host->process->ended;
}

struct awake_watcher {
    struct process process;
    struct watcher_orders orders;
    uint64_t delay;
};

static void *run_watcher(void *argument)
{
    const struct awake_watcher *watcher = argument;
    fiber_sleep(watcher->delay);
    trace("the watcher of %s tells %zu voters", host_self()->name, watcher->orders.voter_count);
    watcher_send_farewell(&watcher->orders);
    return NULL;
}

static void kill_watcher(struct host *host)
{
    if (host->watcher_process != NULL) {
        host->watcher_process->ended = true;
    }
}

void host_wake_watcher(struct host *host)
{
    if (host->watcher_delay == NEVER) {
        return;
    }
    struct awake_watcher *watcher = world_allocate(sizeof(*watcher));
    *watcher = (struct awake_watcher){.process = {.host = host},
                                      .orders = *watcher_get_orders(host->watcher),
                                      .delay = host->watcher_delay};
    kill_watcher(host);
    host->watcher_process = &watcher->process;
    host->watcher_delay = NEVER;
    fiber_start(&watcher->process, "watcher", run_watcher, watcher);
}

void host_end_control_thread(struct host *host)
{
    struct fiber *oldest = host->process->threads;
    while (oldest->next_thread != NULL) {
        oldest = oldest->next_thread;
    }
    fiber_freeze(oldest, 3600 * SECOND);
}

static void end_process(struct host *host, bool power_lost)
{
    host->process->ended = true;
    causes_note_absence(host);
    host->is_off = power_lost;
    kill_watcher(host); /* of an earlier run, because its socket is closed too */
    network_close_all(host, power_lost);
    if (power_lost) {
        host->watcher_delay = NEVER;
        disk_lose_power(host);
        state_files_lose_power(host);
    }
    host_wake_watcher(host);
}

void host_kill(struct host *host, bool power_lost)
{
    host->was_killed = host->was_killed || host_runs(host);
    end_process(host, power_lost);
}
