#include "tests/sim/real/scenario.h"

#include "node/core/node.h"
#include "ring/feature_level.h"
#include "tests/sim/real/balancing.h"
#include "tests/sim/real/compression.h"
#include "tests/sim/real/copies.h"
#include "tests/sim/real/disk.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/flash.h"
#include "tests/sim/real/generations.h"
#include "tests/sim/real/groups.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/items.h"
#include "tests/sim/real/machines.h"
#include "tests/sim/real/mixed_cache.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/scripted.h"
#include "tests/sim/real/searches.h"
#include "tests/sim/real/visitors.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define CLIENTS_MAX 64
#define STEPS_MAX 400 /* of a client; the histories have room for so many */
#define STOP_LIMIT (10 * SECOND)

struct scenario scenario;

static const struct workload *const workloads[] = {
    &lists_workload,    &messages_workload,  &caches_workload,   &queues_workload,
    &streams_workload,  &expiry_workload,    &moves_workload,    &operators_workload,
    &large_workload,    &pipelines_workload, &all_keys_workload, &scripts_workload,
    &exports_workload,  &many_keys_workload, &filters_workload,  &documents_workload,
    &searches_workload, &memory_workload,    &direct_workload,   &sentinel_workload,
    &once_workload,     &items_workload,     &flash_workload,    &mixed_cache_workload,
    &visitors_workload, &moments_workload};

static struct actor {
    struct client client;
    struct fiber *fiber;
    void (*run)(struct client *client);
    bool listens;
} actors[CLIENTS_MAX];
static size_t actor_count;
static unsigned threads_max; /* of this run, if the seed chooses */

uint64_t scenario_lease(void)
{
    return scenario.lease != 0 ? scenario.lease : LEASE;
}

void scenario_choose_level(void)
{
    /* Not by the last digit alone, which chooses the machines and the visitors. */
    if ((world_seed() + world_seed() / 10) % 10 == 0) {
        APPEND(scenario.options, "--feature-level-max %d ", FEATURE_LEVEL_OLDEST);
    }
}

/* ---- clients ---- */

static void *act(void *argument)
{
    struct actor *actor = argument;
    if (actor->listens) {
        actor->run(&actor->client);
    }
    for (unsigned i = 0; !actor->listens && i < STEPS_MAX && scenario.phase == PHASE_LOAD; i++) {
        client_connect(&actor->client);
        actor->run(&actor->client);
        /* In bursts, so that requests meet although there are few. */
        if (chance(0.7)) {
            fiber_sleep(draw(0, 300));
        } else {
            fiber_wait(draw(0, scenario.pause_max));
        }
        if (chance(0.02)) {
            client_close(&actor->client);
        }
    }
    client_close(&actor->client);
    return NULL;
}

static struct client *add_actor(const char *name, void (*run)(struct client *client), bool listens)
{
    assert(actor_count < CLIENTS_MAX);
    struct actor *actor = &actors[actor_count];
    *actor = (struct actor){.run = run, .listens = listens};
    snprintf(actor->client.name, sizeof(actor->client.name), "%s %zu", name, actor_count++);
    actor->fiber = fiber_start(NULL, name, act, actor);
    return &actor->client;
}

struct client *scenario_add_client(const char *name, void (*step)(struct client *client))
{
    return add_actor(name, step, false);
}

struct client *scenario_add_listener(const char *name, void (*listen)(struct client *client))
{
    return add_actor(name, listen, true);
}

void scenario_await_burst(void)
{
    for (size_t i = 0; i < actor_count; i++) {
        fiber_wake(actors[i].fiber);
    }
    fiber_sleep(draw(50, 3 * MS));
}

static void join_actors(bool listeners)
{
    for (size_t i = 0; i < actor_count; i++) {
        if (actors[i].listens == listeners) {
            fiber_join(actors[i].fiber);
        }
    }
}

const struct reply *must(const struct client *client, const struct reply *reply)
{
    if (outcome_of(client, reply) != OUTCOME_DONE) {
        fail("healing", "a cluster that is well answers: %s",
             reply == NULL ? "nothing" : reply->text);
    }
    return reply;
}

/* ---- nodes ---- */

struct host *scenario_any_host(void)
{
    const unsigned first = draw_index(scenario.node_count);
    for (unsigned i = 0; i < scenario.node_count; i++) {
        struct host *host = host_at((first + i) % scenario.node_count);
        if (host_runs(host)) {
            return host;
        }
    }
    return host_at(first);
}

/* Nodes differ from each other, and from their own last run. */
static unsigned choose_threads(void)
{
    if (scenario.threads != 0) {
        return scenario.threads;
    }
    return chance(0.5) ? threads_max : (unsigned)draw(1, threads_max);
}

void scenario_start_node(struct host *host)
{
    char options[sizeof(scenario.options) + 192] = "";
    APPEND(options, "%s --threads %u", scenario.options, choose_threads());
    if (flash_is_given()) {
        APPEND(options, FLASH_OPTIONS);
    }
    if (scenario.zones > 0) {
        APPEND(options, " --zone z%u", host->index % scenario.zones);
    }
    for (unsigned i = 0; i < host->index; i++) {
        APPEND(options, "%s%s:%d", i == 0 ? " --join " : ",", host_at(i)->address, CLIENT_PORT);
    }
    host_start(host, options);
}

/* A node may take as long as its disk needs for the last snapshot. */
static void await_end(const struct host *host)
{
    uint64_t written = 0;
    for (uint64_t since = world_now(); host_runs(host); fiber_sleep(MS)) {
        if (atomic_load(&host->node->disk.written) != written) {
            written = atomic_load(&host->node->disk.written);
            since = world_now();
        }
        if (world_now() > since + machines_stretch(STOP_LIMIT)) {
            fail("healing", "%s does not stop", host->name);
        }
    }
}

static void stop_nodes(struct client *client)
{
    scenario.is_calm = false; /* connections end now */
    for (unsigned i = 0; i < scenario.node_count; i++) {
        struct host *host = host_at(i);
        host->may_end = true;
        if (client_connect_to(client, host)) {
            (void)client_call(client, "SHUTDOWN NOW");
        }
        await_end(host);
    }
}

/* ---- the run ---- */

static void choose(void)
{
    static const unsigned node_counts[] = {1, 2, 3, 3, 3, 3, 3, 4};
    /* Many workers make a run slow, so few runs have them. */
    static const unsigned thread_counts[] = {1, 2, 2, 2, 2, 3, 3, 4, 7, 16};
    static const unsigned preemptions[] = {0, 10, 40, 150};
    scenario.node_count = node_counts[draw_index(COUNT_OF(node_counts))];
    scenario.is_calm = scenario.node_count < 3 || chance(0.25);
    scenario.copies = scenario.is_calm && chance(0.2) ? 1 : chance(0.8) ? 2 : 3;
    threads_max = thread_counts[draw_index(COUNT_OF(thread_counts))];
    scenario.database = chance(0.8) ? 0 : 3;
    scenario.wall_skew_max = chance(0.8) ? 0 : 50 * MS;
    scenario.pause_max = scenario.is_calm ? draw(2 * MS, 60 * MS) : draw(200 * MS, 600 * MS);
    scenario.memory_is_limited = chance(0.1);
    scenario.allocations_fail = !scenario.is_calm && chance(0.15);
    scenario.has_large_values = chance(scenario.memory_is_limited ? 0.5 : 0.1);
    scenario.has_events = chance(0.4);
    scenario.vanishing = !scenario.is_calm && chance(0.3) ? 0.02 : 0;
    scenario.persist = chance(0.3) ? (enum persist_mode)draw(1, PERSIST_ALWAYS) : PERSIST_OFF;
    fibers_init(preemptions[draw_index(COUNT_OF(preemptions))]);
}

static void form_cluster(struct client *client)
{
    APPEND(scenario.options, "--copies %u --replica-reads yes", scenario.copies);
    if (!machines_are_ordinary()) {
        APPEND(scenario.options, " --lease-ms %u --proxy-timeout-ms %u --stuck-after-ms %u",
               (unsigned)(scenario_lease() / MS), (unsigned)(PROXY_TIMEOUT / MS),
               (unsigned)(STUCK_AFTER / MS));
    }
    if (scenario.memory_is_limited) {
        APPEND(scenario.options, " --memory %ld --eviction %s", MEMORY_LIMIT,
               scenario.eviction != NULL ? scenario.eviction
               : chance(0.5)             ? "none"
                                         : "ttl");
    }
    if (scenario.has_sentinels) {
        APPEND(scenario.options, " --sentinel-port %d", SENTINEL_PORT);
    }
    if (scenario.has_events) {
        APPEND(scenario.options, " --notify-keyspace-events E$");
    }
    if (scenario.persist != PERSIST_OFF) {
        APPEND(scenario.options, " --persist %s --snapshot-every %u",
               persist_mode_name(scenario.persist), (unsigned)draw(0, 2));
    }
    disks_init();
    hosts_init(scenario.wall_skew_max);
    network_init();
    const bool is_calm = scenario.is_calm;
    scenario.is_calm = false; /* a node that has not joined yet says so */
    for (unsigned i = 0; i < scenario.node_count; i++) {
        scenario_start_node(host_at(i));
        fiber_sleep(draw(5 * MS, 10 * MS));
    }
    healing_await(client);
    scenario.is_calm = is_calm;
}

/* A node that could not write its state file does not vote until it has tried again. So a failover
 * that a fault has begun may still be decided. */
static void await_votes(void)
{
    for (unsigned i = 0; i < scenario.node_count; i++) {
        const uint64_t failed_at = host_at(i)->state_failed_at;
        if (failed_at != 0 && world_now() < failed_at + WRITE_AGAIN) {
            fiber_sleep(failed_at + WRITE_AGAIN - world_now());
        }
    }
}

/* A node tries a failed disk again only after a pause, and may refuse writes until then. */
static void await_disks(struct client *client)
{
    const uint64_t until = world_now() + DISK_PAUSE_MAX;
    for (unsigned i = 0; i < scenario.node_count && world_now() < until;) {
        const struct reply *info =
            client_connect_to(client, host_at(i)) ? client_call(client, "INFO persistence") : NULL;
        if (info != NULL && strstr(info->text, "disk_failing:1") != NULL) {
            fiber_sleep(100 * MS);
        } else {
            i++;
        }
    }
}

void scenario_end_load(struct client *client)
{
    scenario.phase = PHASE_SETTLING;
    trace("faults and load have ended");
    scenario_await_burst();
    join_actors(false);
    if (scenario.changes_copies) {
        copies_stop_changing(client);
    }
    disks_await_stalls(); /* one that goes on may still cause a failover */
    await_votes();
    if (machines_are_ordinary()) {
        fiber_sleep(machines_view_delay());
    }
    if (scenario.persist != PERSIST_OFF && disks_have_misbehaved()) {
        await_disks(client);
    }
    healing_await(client);
    if (scenario.has_groups) {
        groups_await_steady(client);
    }
    fiber_sleep(scenario.is_calm ? 100 * MS : LEASE); /* for messages that are under way */
    if (scenario.persist == PERSIST_ALWAYS && disks_have_misbehaved()) {
        fiber_sleep(SECOND - LEASE); /* a node looks once a second whether its disk has room */
    }
    scenario.phase = PHASE_CHECKING;
    join_actors(true);
    if (scenario.patience > 0) {
        healing_await_requests(client); /* checkers read in several steps */
    }
    trace("checking");
    client_connect(client);
}

static bool choose_workload(const struct workload *workload)
{
    if (workload == &flash_workload) {
        return scenario.flash != FLASH_NONE;
    }
    if (workload == &visitors_workload) {
        return visitors_are_chosen();
    }
    return chance(workload->share) ||
           (scenario.disks_fail_together && workload == &exports_workload);
}

static void work(struct client *client)
{
    bool chosen[COUNT_OF(workloads)];
    if (scenario.has_groups && chance(0.4)) {
        groups_add_the_rest(client);
    }
    scenario.is_setting_up = true;
    for (size_t i = 0; i < COUNT_OF(workloads); i++) {
        chosen[i] = choose_workload(workloads[i]);
        if (chosen[i]) {
            trace("workload: %s", workloads[i]->name);
            workloads[i]->start(client);
        }
    }
    scenario.is_setting_up = false;
    machines_slow_down(client);
    if (scenario.has_groups) {
        groups_start();
    }
    if (scenario.changes_copies) {
        copies_start_changing();
    }
    if (scenario.is_calm) {
        fiber_sleep(scenario.pause_max * 8);
        if (scenario.has_groups) {
            groups_await_changes();
        }
    } else {
        faults_happen();
    }
    scenario_end_load(client);
    for (size_t i = 0; i < COUNT_OF(workloads); i++) {
        if (chosen[i] && workloads[i]->check != NULL) {
            workloads[i]->check(client);
        }
    }
}

static void *direct(void *argument)
{
    const struct script *script = argument;
    struct client client = {.name = "checker", .needs_resp3 = true, .is_steady = true};
    choose();
    if (script != NULL) {
        script->set_up();
    } else {
        scenario_choose_level();
        machines_choose();
        visitors_choose();
        mixed_cache_choose();
        scenario.has_sentinels = !scenario.allocations_fail && chance(0.2);
        /* Keys that move to a group wait for several views, so slow syncs rightly fail requests. */
        scenario.has_groups = chance(0.1) && !machines_have_slow_syncs();
        scenario.zones = chance(0.3) ? 2 : 0;
        /* The memory workload computes how many keys fit from one number of copies. */
        scenario.changes_copies = !scenario.memory_is_limited && chance(0.15);
        if (scenario.vanishing > 0 && chance(0.7)) {
            scenario.patience = draw(5 * MS, 250 * MS);
            scenario.command_time = chance(0.5) ? draw(20, 500) : 0;
        }
    }
    if (script == NULL || script->play == NULL) {
        balancing_choose();
    }
    flash_choose(script == NULL);
    scenario.compresses_all = compression_is_forced(script == NULL);
    trace("%u nodes%s%s%s%s%s", scenario.node_count, scenario.is_calm ? ", no faults" : "",
          scenario.allocations_fail ? ", allocations fail" : "",
          scenario.patience > 0    ? ", clients vanish and give up"
          : scenario.vanishing > 0 ? ", clients vanish"
                                   : "",
          scenario.compresses_all ? ", all values compressed" : "",
          scenario.flash != FLASH_NONE ? ", flash" : "");
    form_cluster(&client);
    scenario.phase = PHASE_LOAD;
    (script != NULL && script->play != NULL ? script->play : work)(&client);
    groups_check(&client);
    healing_check(&client);
    generations_check();
    stop_nodes(&client);
    return NULL;
}

void scenario_run(const struct script *script)
{
    const struct fiber *director = fiber_start(NULL, "scenario", direct, (void *)(uintptr_t)script);
    while (!director->finished) {
        const bool stepped = world_step();
        assert(stepped);
    }
}
