/* A cluster whose memory is full while faults happen. Every node must stay within --memory and its
 * overshoot, and must release all that it has reserved. */
#include "tests/sim/real/memory.h"

#include "node/core/node.h"
#include "tests/sim/real/disk.h"
#include "tests/sim/real/evictions.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/network.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define VALUE_SIZE 3000 /* small enough for a worker, and for slots of about equal size */
#define BATCH 32
#define SHORT_ID_SIZE 8
#define LOOK_EVERY (20 * MS)
#define RELEASE_LIMIT (5 * SECOND)
#define PATIENCE (DISK_PATIENCE_MS * MS)
#define LENT_SIZE 700000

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

/* The bound is promised only from 64 MiB on. At this limit a large value takes a quarter. */
static bool overshoot_is_bounded(void)
{
    return !scenario.has_large_values;
}

static void watch_node(struct client *client)
{
    struct host *host = client->context;
    while (scenario.phase != PHASE_CHECKING) {
        const struct reply *info = ask(client, host, "INFO memory");
        const long resident = figure(info, "used_memory_rss:");
        const long limit = figure(info, "maxmemory:");
        if (resident * 100 > limit * (100 + OVERSHOOT_PERCENT) && limit > 0 &&
            overshoot_is_bounded()) {
            fail("memory", "%s takes %ld %% of --memory: %s", host->name, resident * 100 / limit,
                 info->text);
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

void memory_watch_nodes(void)
{
    for (unsigned i = 0; i < NODE_HOSTS; i++) {
        struct client *watcher = scenario_add_listener("memory watcher", watch_node);
        watcher->context = host_at(i);
        watcher->is_steady = true;
    }
}

/* Many short stalls make a slow disk. A long stall outlasts the log's patience. */
static void stall_disks(struct client *client)
{
    (void)client;
    while (scenario.phase == PHASE_LOAD) {
        const uint64_t time = chance(0.9) ? draw(MS, 100 * MS) : draw(PATIENCE / 2, 2 * PATIENCE);
        disk_misbehave(scenario_any_host(), DISK_STALLS, time);
        fiber_sleep(time + draw(MS, 100 * MS));
    }
}

/* How many fillers fill the memory of the cluster. */
static unsigned fitting_count(void)
{
    const unsigned copies =
        scenario.copies < scenario.node_count ? scenario.copies : scenario.node_count;
    return (unsigned)(MEMORY_LIMIT / VALUE_SIZE) * scenario.node_count / copies;
}

static void start(struct client *client)
{
    if (!scenario.memory_is_limited) {
        return;
    }
    memory_watch_nodes();
    if (scenario.has_large_values || scenario.has_mixed_cache) {
        return; /* they fill the nodes */
    }
    /* The voters would misjudge such slots in a ring change. */
    if (scenario.is_calm && chance(0.5)) {
        tags = (unsigned)draw(2, 6);
    }
    while (written < fitting_count() + fitting_count() / 4) {
        write_batch(client);
    }
    if (chance(0.7)) {
        scenario_add_client("filler", write_now_and_then);
    }
    if (scenario.persist != PERSIST_OFF && !scenario.is_calm) {
        scenario_add_listener("slow disks", stall_disks);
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

void memory_set_up_disks(void)
{
    scenario.memory_is_limited = true;
    scenario.has_large_values = false;
    scenario.persist = (enum persist_mode)draw(1, PERSIST_ALWAYS);
}

void memory_set_up_disks_without_eviction(void)
{
    memory_set_up_disks();
    scenario.has_large_values = chance(0.5);
    scenario.eviction = "none";
}

/* ---- a disk hangs, or a replica is slow ---- */

static char hot_tag[16]; /* "" = the keys that are overwritten lie in several slots */

static void set_up(unsigned node_count, enum persist_mode persist)
{
    scenario = (struct scenario){.node_count = node_count,
                                 .copies = 2,
                                 .threads = 2,
                                 .memory_is_limited = true,
                                 .persist = persist};
}

static void fill_to(struct client *client, unsigned percent)
{
    client_connect(client);
    while (written < fitting_count() * percent / 100) {
        write_batch(client);
    }
}

/* Overwrites ten keys with several times --memory, unless the time is over before. */
static void overwrite(struct client *client, uint64_t time, bool may_fail)
{
    const uint64_t until = world_now() + time;
    for (unsigned sent = 0; sent < 2 * fitting_count() && world_now() < until; sent += BATCH) {
        client_connect_to(client, host_at(0));
        for (unsigned i = 0; i < BATCH; i++) {
            client_queue(client, "SET hot:%u%s #%d", i % 10, hot_tag, VALUE_SIZE);
        }
        for (unsigned i = 0; i < BATCH; i++) {
            const struct reply *reply = client_read(client);
            if (outcome_of(client, reply) != OUTCOME_DONE &&
                (!may_fail || (reply != NULL && strncmp(reply->text, "OOM", 3) == 0))) {
                fail("memory", "a write gets %s", reply == NULL ? "no reply" : reply->text);
            }
        }
    }
}

static void check_all_keys_stay(struct client *client)
{
    for (unsigned i = 0; i < scenario.node_count; i++) {
        const long evicted = figure(ask(client, host_at(i), "INFO stats"), "evicted_keys:");
        if (evicted != 0) {
            fail("memory", "%s has evicted %ld keys", host_at(i)->name, evicted);
        }
    }
    const int64_t count = must(client, client_call(client, "DBSIZE"))->number;
    if (count != written + 10) {
        fail("memory", "%ld of %u keys are left", (long)count, written + 10);
    }
}

void memory_set_up_one_hanging_disk(void)
{
    set_up(chance(0.5) ? 1 : 3, (enum persist_mode)draw(1, PERSIST_ALWAYS));
}

/* The log's queue once counted as overhead, and the node evicted most of its keys for it. */
void memory_beside_a_hanging_disk(struct client *client)
{
    struct client saver = {.name = "saver", .is_steady = true};
    fill_to(client, 45);
    memory_watch_nodes();
    disk_misbehave(scenario_any_host(), DISK_STALLS, 3 * PATIENCE);
    if (scenario.persist == PERSIST_SNAPSHOT) {
        (void)ask(&saver, host_at(0), "BGSAVE");
        client_close(&saver);
    }
    overwrite(client, 3 * PATIENCE, scenario.persist == PERSIST_ALWAYS);
    fiber_sleep(3 * PATIENCE);
    healing_await(client);
    overwrite(client, NEVER / 2, false); /* the disk is healthy again */
    check_all_keys_stay(client);
    scenario_end_load(client);
}

void memory_set_up_without_acks(void)
{
    set_up(2, PERSIST_OFF);
    APPEND(scenario.options, "--acks primary ");
}

/* The backlog may take half of the free memory, and keys take nearly half of all. The resident size
 * would not show a larger backlog, because fast senders are slowed down at the margin. */
static void watch_backlog(struct client *client)
{
    (void)client;
    for (; scenario.phase == PHASE_LOAD; fiber_sleep(MS)) {
        if (ledger_balance(&host_at(0)->node->ledger, ACCOUNT_BACKLOG) > MEMORY_LIMIT / 3) {
            fail("memory", "the backlog takes over a third of --memory");
        }
    }
}

/* No reply waits for the replica here, so only the bound on the backlog stops the writes. */
void memory_beside_a_slow_replica(struct client *client)
{
    struct route *route = network_route(host_at(1), host_at(0));
    fill_to(client, 45);
    memory_watch_nodes();
    for (unsigned i = 0, slot = 0; i == 0 || !slot_leads(&host_at(0)->node->slots[slot]); i++) {
        snprintf(hot_tag, sizeof(hot_tag), "{%u}", i);
        slot = (unsigned)must(client, client_call(client, "CLUSTER KEYSLOT %s", hot_tag))->number;
    }
    scenario_add_listener("backlog watcher", watch_backlog);
    route->delay = LEASE / 4;
    overwrite(client, SECOND, false);
    route->delay = 0;
    check_all_keys_stay(client);
    scenario_end_load(client);
}

/* ---- large values ---- */

void memory_set_up_one_node(void)
{
    set_up(1, PERSIST_ALWAYS);
}

static void watch_log(struct client *client)
{
    (void)client;
    for (; scenario.phase == PHASE_LOAD; fiber_sleep(MS)) {
        const struct node *node = host_runs(host_at(0)) ? host_at(0)->node : NULL;
        if (node != NULL && ledger_balance(&node->ledger, ACCOUNT_LOG) >= LENT_SIZE &&
            disk_log_memory(node->disk.log) >= LENT_SIZE) {
            fail("memory", "the log has copied a large value");
        }
    }
}

/* Values that the log has no room to copy, while the disk stalls at any point of their loans. The
 * last value that was acknowledged, or a later value, survives a power cut. */
void memory_with_lent_values(struct client *client)
{
    int64_t acknowledged = 0;
    fill_to(client, 50);
    scenario_add_listener("log watcher", watch_log);
    for (int size = LENT_SIZE; size < LENT_SIZE + 3; size++) {
        client_connect(client);
        client_queue(client, "SET large #%d", size);
        client_send(client);
        for (uint64_t until = world_now() + draw(0, 300 * MS); world_now() < until;) {
            fiber_sleep(MS);
            client_send(client);
        }
        disk_misbehave(host_at(0), DISK_STALLS, chance(0.7) ? draw(1, 100 * MS) : 5 * PATIENCE / 2);
        acknowledged =
            outcome_of(client, client_read(client)) == OUTCOME_DONE ? size : acknowledged;
        fiber_sleep(draw(0, 3 * PATIENCE));
    }
    client_close(client);
    scenario.phase = PHASE_SETTLING;
    host_kill(host_at(0), true);
    scenario_start_node(host_at(0));
    scenario_end_load(client);
    if (must(client, client_call(client, "STRLEN large"))->number < acknowledged) {
        fail("outage", "a large value that was acknowledged is lost");
    }
}

/* ---- one slot borrows all memory ---- */

void memory_set_up_cache(void)
{
    set_up(3, PERSIST_OFF);
    scenario.eviction = evictions_draw_policy();
}

static int64_t count_keys(struct client *client)
{
    client_connect(client);
    return must(client, client_call(client, "DBSIZE"))->number;
}

/* evictions.h fails the run if the slot is evicted at its share. Its keys must then outlast a
 * failover, and a refill that takes nearly all memory of its receiver. */
void memory_with_one_large_slot(struct client *client)
{
    tags = 1;
    client_connect(client);
    while (written < MEMORY_LIMIT / VALUE_SIZE) {
        write_batch(client);
        fiber_sleep(50 * MS);
    }
    memory_watch_nodes();
    const int64_t before = count_keys(client);
    struct host *victim = scenario_any_host();
    host_kill(victim, chance(0.5));
    fiber_sleep(draw(0, 3 * LEASE));
    scenario_start_node(victim);
    healing_await(client);
    const int64_t after = count_keys(client);
    if (after < before * 96 / 100) {
        fail("memory", "%ld of %ld keys are left", (long)after, (long)before);
    }
    scenario_end_load(client);
}

/* ---- small requests that multiply ---- */

void memory_set_up_multiplying(void)
{
    set_up(chance(0.5) ? 1 : 3, PERSIST_OFF);
}

/* Sends one of them, and returns its reply. Each would take several times --memory. */
static const struct reply *multiply(struct client *client, unsigned kind)
{
    /* Each thread may take one more step after the node has reached its mark. All of those steps
     * must fit into the rest of the overshoot, as they do with a real --memory. */
    const bool is_fine = chance(0.5);
    const unsigned count = is_fine ? 500 : 300;
    const int bits = is_fine ? 140000 : 400000;
    if (kind == 0) {
        return client_call(client, "EVAL `local t = {} for i = 1, 9000 do "
                                   "t[i] = string.rep('x', 2000) .. i end` 1 {m}0");
    }
    if (kind == 1) {
        return client_call(client,
                           "EVAL `for i = 0, %u do redis.call('setbit', '{m}' .. i, %d, 1) end` "
                           "1 {m}0",
                           count, bits);
    }
    client_queue(client, "MULTI");
    for (unsigned i = 0; i < count; i++) {
        client_queue(client, kind == 2 || i == 0 ? "SETBIT {m}%u %d 1" : "SETBIT m%u %d 1", i,
                     bits);
    }
    client_queue(client, "EXEC");
    return client_read_exec(client, count);
}

void memory_beside_multiplying_requests(struct client *client)
{
    fill_to(client, 120);
    fiber_sleep(SECOND);
    memory_watch_nodes();
    const int64_t before = must(client, client_call(client, "DBSIZE"))->number;
    for (unsigned i = 0; i < 8; i++) {
        const struct reply *reply = multiply(client, i % 4);
        if (reply == NULL || reply->text == NULL || strstr(reply->text, "OOM") == NULL ||
            must(client, client_call(client, "EXISTS {m}0"))->number != 0) {
            fail("memory", "request %u is not refused whole", i);
        }
        const int64_t left = must(client, client_call(client, "DBSIZE"))->number;
        if (left < before * 9 / 10) {
            fail("memory", "%ld of %ld keys are left after request %u", (long)left, (long)before,
                 i);
        }
    }
    for (unsigned i = 0; i < scenario.node_count; i++) {
        if (atomic_load(&host_at(i)->node->overrun_max) > 0) {
            fail("memory", "a request has held a worker of %s", host_at(i)->name);
        }
    }
    scenario_end_load(client);
}
