#include "tests/sim/real/host.h"

#include "node/core/node.h"
#include "node/process.h"
#include "tests/sim/real/disk.h"
#include "tests/sim/real/network.h"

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

static void *run_node(void *argument)
{
    struct host *host = host_self();
    char *words[WORDS_MAX] = {0};
    int count = 0;
    for (char *line = argument; line != NULL; count++) {
        assert(count + 1 < WORDS_MAX);
        words[count] = strsep(&line, " ");
    }
    const int code = process_run(host->node, count, words);
    if (((code != 0 && !host->may_fail) || !host->may_end) && !host->process->lacked_memory) {
        fail("crash", "%s has ended with exit code %d", host->name, code);
    }
    trace("%s has ended", host->name);
    host_kill(host, false);
    return NULL;
}

void host_start(struct host *host, const char *options)
{
    assert(!host_runs(host));
    char *line = world_allocate(COMMAND_LINE_SIZE);
    snprintf(line, COMMAND_LINE_SIZE, "torc-node --bind %s --port %d --io poll %s", host->address,
             CLIENT_PORT, options);
    trace("%s starts: %s", host->name, line);
    host->is_off = host->may_end = host->may_fail = host->disk_full = false;
    host->node = world_allocate(sizeof(*host->node));
    host->process = world_allocate(sizeof(*host->process));
    host->process->host = host;
    fiber_start(host->process, "control", run_node, line);
}

bool host_runs(const struct host *host)
{
    return host->process != NULL && !host->process->ended;
}

void host_kill(struct host *host, bool power_lost)
{
    host->process->ended = true;
    host->is_off = power_lost;
    network_close_all(host, power_lost);
    if (power_lost) {
        disk_lose_power(host);
    }
}
