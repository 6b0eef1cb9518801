/* A cluster whose memory is full while faults happen. Every node must stay within --memory and its
 * overshoot, and must release all that it has reserved. */
#include "node/core/ledger.h"
#include "tests/sim/real/scenario.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#define VALUE_SIZE 3000 /* small enough for a worker, and for slots of about equal size */
#define BATCH 32
#define SHORT_ID_SIZE 8
#define LOOK_EVERY (20 * MS)
#define RELEASE_LIMIT (5 * SECOND)

static unsigned written;
static unsigned tags = UINT_MAX; /* with few hash tags, copies gather at some nodes */

static const char *field(const struct reply *info, const char *name)
{
    const char *at = info == NULL ? NULL : strstr(info->text, name);
    return at == NULL ? NULL : at + strlen(name);
}

/* -1 if there is none. */
static long figure(const struct reply *info, const char *name)
{
    return field(info, name) == NULL ? -1 : strtol(field(info, name), NULL, 10);
}

/* NULL if the node does not answer. */
static const struct reply *ask(struct client *client, struct host *host, const char *request)
{
    return host_runs(host) && client_connect_to(client, host) ? client_call(client, "%s", request)
                                                              : NULL;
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

/* A node that may not evict stays syncing if its slots have outgrown it. It says so, and an
 * operator gives it more memory. */
static void relieve(struct client *client, struct host *host, long limit)
{
    const struct reply *info = ask(client, host, "INFO torc");
    const char *named = field(info, "memory_lacking_node:");
    char name[SHORT_ID_SIZE + 1] = "";
    if (named != NULL && strstr(scenario.options, "--eviction none") != NULL) {
        memcpy(name, named, SHORT_ID_SIZE);
        const struct reply *id = ask(client, host, "CLUSTER MYID");
        if (id != NULL && strncmp(id->text, name, SHORT_ID_SIZE) == 0) {
            (void)client_call(client, "CONFIG SET memory %ld", limit + limit / 10);
            fiber_sleep(2 * SECOND); /* it says so for a while longer */
        }
    }
}

static void watch_node(struct client *client)
{
    struct host *host = client->context;
    while (scenario.phase != PHASE_CHECKING) {
        const struct reply *info = ask(client, host, "INFO memory");
        const long resident = figure(info, "used_memory_rss:");
        const long limit = figure(info, "maxmemory:");
        if (resident * 100 > limit * (100 + OVERSHOOT_PERCENT) && limit > 0) {
            fail("memory", "%s takes %ld %% of --memory", host->name, resident * 100 / limit);
        }
        if (scenario.phase == PHASE_SETTLING && limit > 0) {
            relieve(client, host, limit);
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
        while (figure(ask(client, host_at(i), "INFO memory"), "memory_reserved:") != 0 ||
               figure(ask(client, host_at(i), "INFO memory"), "memory_waiters:") != 0) {
            if (world_now() > began + RELEASE_LIMIT) {
                fail("memory", "%s keeps a reservation, or waits for one", host_at(i)->name);
            }
            fiber_sleep(LOOK_EVERY);
        }
    }
}

const struct workload memory_workload = {"full memory", 1, start, check};
