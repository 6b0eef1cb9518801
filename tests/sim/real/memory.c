/* A cluster whose memory is full while faults happen. Every node must stay within --memory and its
 * overshoot, and must release all that it has reserved. */
#include "node/core/ledger.h"
#include "tests/sim/real/scenario.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#define VALUE_SIZE 3000 /* small enough for a worker, and for slots of about equal size */
#define BATCH 32
#define LOOK_EVERY (20 * MS)
#define RELEASE_LIMIT (5 * SECOND)

static unsigned written;
static unsigned tags = UINT_MAX; /* with few hash tags, copies gather at some nodes */

/* -1 if the node does not answer. */
static long memory_figure(struct client *client, struct host *host, const char *name)
{
    const struct reply *info = host_runs(host) && client_connect_to(client, host)
                                   ? client_call(client, "INFO memory")
                                   : NULL;
    const char *at = info == NULL ? NULL : strstr(info->text, name);
    return at == NULL ? -1 : strtol(at + strlen(name), NULL, 10);
}

/* The keys expire last, so that other workloads lose theirs by the same rules as without these. */
static void write_batch(struct client *client)
{
    for (unsigned i = 0; i < BATCH; i++, written++) {
        client_queue(client, "SET filler:%u{%u} #%d EX 2000", written, written % tags, VALUE_SIZE);
    }
    for (unsigned i = 0; i < BATCH; i++) {
        (void)outcome_of(client, client_read(client));
    }
}

static void write_now_and_then(struct client *client)
{
    write_batch(client);
    fiber_wait(draw(0, LEASE));
}

/* The checkers of other workloads need room to write. */
static void delete_fillers(struct client *client)
{
    for (unsigned first = 0; first < written; first += BATCH) {
        client_connect(client);
        for (unsigned i = first; i < first + BATCH; i++) {
            client_queue(client, "DEL filler:%u{%u}", i, i % tags);
        }
        for (unsigned i = 0; i < BATCH; i++) {
            must(client, client_read(client));
        }
    }
}

/* A node that may not evict cannot give back slots that a ring change has brought it. The voters
 * plan by the average size of slots, which says little about so few of them. */
static bool has_promise(void)
{
    return scenario.is_calm || strstr(scenario.options, "--eviction none") == NULL;
}

/* A refill holds its slot twice. That is left out: with 64 slots, each is 256 times as large a part
 * of a node as in production. */
static void watch_node(struct client *client)
{
    struct host *host = client->context;
    while (scenario.phase != PHASE_CHECKING) {
        host->held_twice = 0;
        const long resident = memory_figure(client, host, "used_memory_rss:");
        if (has_promise() &&
            resident - (long)host->held_twice > MEMORY_LIMIT / 100 * (100 + OVERSHOOT_PERCENT)) {
            fail("memory", "%s takes %ld %% of --memory", host->name,
                 resident * 100 / MEMORY_LIMIT);
        }
        fiber_sleep(LOOK_EVERY);
    }
    if (host->index == 0) {
        delete_fillers(client);
    }
}

/* A large value is a quarter of this limit, and the overshoot is not promised for that. */
static void start(struct client *client)
{
    if (!scenario.memory_is_limited || scenario.has_large_values) {
        return;
    }
    for (unsigned i = 0; i < NODE_HOSTS; i++) {
        struct client *watcher = scenario_add_listener("memory watcher", watch_node);
        watcher->context = host_at(i);
        watcher->is_steady = true;
    }
    /* The voters would misjudge such slots in a ring change. */
    if (scenario.is_calm && chance(0.5)) {
        tags = (unsigned)draw(2, 6);
    }
    const unsigned copies =
        scenario.copies < scenario.node_count ? scenario.copies : scenario.node_count;
    const unsigned fitting = (unsigned)(MEMORY_LIMIT / VALUE_SIZE) * scenario.node_count / copies;
    while (written < fitting + fitting / 4) {
        write_batch(client);
    }
    if (chance(0.7)) {
        scenario_add_client("filler", write_now_and_then);
    }
}

static void check(struct client *client)
{
    const uint64_t began = world_now();
    for (unsigned i = 0; scenario.memory_is_limited && i < scenario.node_count; i++) {
        while (memory_figure(client, host_at(i), "memory_reserved:") != 0 ||
               memory_figure(client, host_at(i), "memory_waiters:") != 0) {
            if (world_now() > began + RELEASE_LIMIT) {
                fail("memory", "%s keeps a reservation, or waits for one", host_at(i)->name);
            }
            fiber_sleep(LOOK_EVERY);
        }
    }
}

const struct workload memory_workload = {"full memory", 1, start, check};
