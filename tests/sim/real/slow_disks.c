#include "tests/sim/real/slow_disks.h"

#include "node/core/node.h"
#include "ring/slot.h"
#include "ring/view/naming.h"
#include "tests/sim/real/disk.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/state_files.h"

#include <stdio.h>
#include <string.h>

#define DEFAULT_LEASE (2 * SECOND)
#define COUNTERS 16
#define KEYS 200
#define WRITE_EVERY (150 * MS)
#define PATIENCE (12 * SECOND)     /* keys that move to a group wait for several views */
#define NO_PAUSE (200 * MS)        /* a request that takes longer has waited for a view */
#define EVENT_LIMIT (120 * SECOND) /* only against a hang */

/* One key, and a client that increments it. */
struct counter {
    struct client client;
    struct fiber *fiber;
    char key[16];
    bool has_copy_at_victim;
    int64_t done, uncertain, failed;
    uint64_t longest; /* between two increments, less the client's own pause */
};

static struct counter counters[COUNTERS];
static struct host *victim; /* no client connects to it */
static unsigned founders;   /* nodes before the event */
static uint64_t sync_time;
static bool is_loading;
static bool was_lease_lost;
static struct fiber *lister; /* NULL = the event has none */
static unsigned failed_lists;
static uint64_t longest_list;

/* ---- the load ---- */

static struct host *survivor(unsigned number)
{
    return host_at((victim->index + 1 + number % (founders - 1)) % founders);
}

static void *count_on(void *argument)
{
    struct counter *counter = argument;
    for (uint64_t last = world_now(); is_loading; fiber_sleep(WRITE_EVERY)) {
        counter->client.deadline = world_now() + PATIENCE;
        client_connect_to(&counter->client, survivor((unsigned)(counter - counters)));
        const enum outcome outcome =
            outcome_of(&counter->client, client_call(&counter->client, "INCR %s", counter->key));
        counter->done += outcome == OUTCOME_DONE;
        counter->uncertain += outcome == OUTCOME_UNKNOWN;
        counter->failed += outcome != OUTCOME_DONE;
        if (outcome == OUTCOME_DONE) {
            const uint64_t waited = world_now() - last;
            counter->longest = waited > counter->longest ? waited : counter->longest;
            last = world_now() + WRITE_EVERY;
        }
    }
    client_close(&counter->client);
    return NULL;
}

/* These commands ask all nodes. */
static void *list_keys(void *argument)
{
    struct client client = {.name = "lister", .is_steady = true};
    for (bool in_multi = false; is_loading; in_multi = !in_multi) {
        client.deadline = world_now() + PATIENCE;
        client_connect_to(&client, survivor(0));
        if (in_multi) {
            client_queue(&client, "MULTI");
            client_queue(&client, "KEYS key:*");
            client_queue(&client, "EXEC");
        }
        const uint64_t began = world_now();
        const struct reply *reply =
            in_multi ? client_read_exec(&client, 1) : client_call(&client, "KEYS key:*");
        if (outcome_of(&client, reply) != OUTCOME_DONE) {
            failed_lists++;
        } else if ((in_multi ? reply->items : reply)->count != KEYS) {
            fail("slow disks", "KEYS misses some keys");
        }
        longest_list = world_now() - began > longest_list ? world_now() - began : longest_list;
        fiber_sleep(WRITE_EVERY);
    }
    client_close(&client);
    return argument;
}

static void *watch_leases(void *argument)
{
    for (; is_loading; fiber_sleep(20 * MS)) {
        for (unsigned i = 0; i + 1 < founders; i++) {
            const struct host *host = survivor(i);
            if (host_monotonic_ns(host) / 1000000 >= atomic_load(&host->node->lease_until_ms)) {
                was_lease_lost = true;
            }
        }
    }
    return argument;
}

static bool has_copy(const struct host *host, const char *key)
{
    const struct view *view = host->node->view;
    uint16_t owners[COPIES_MAX];
    const size_t count = view_owners(view, slot_of_key(bytes_of(key)), owners);
    return view_list_has(owners, count, view_find(view, &host->node->id));
}

static void start_load(struct client *client)
{
    for (unsigned key = 0; key < KEYS; key++) {
        must(client, client_call(client, "SET key:%u %u", key, key));
    }
    is_loading = true;
    for (unsigned i = 0; i < COUNTERS; i++) {
        struct counter *counter = &counters[i];
        counter->client = (struct client){.name = "counter", .is_steady = true};
        snprintf(counter->key, sizeof(counter->key), "counter:%u", i);
        counter->has_copy_at_victim = has_copy(victim, counter->key);
        counter->fiber = fiber_start(NULL, "counter", count_on, counter);
    }
    fiber_start(NULL, "leases", watch_leases, NULL);
}

static void end_load(void)
{
    is_loading = false;
    for (unsigned i = 0; i < COUNTERS; i++) {
        fiber_join(counters[i].fiber);
    }
    if (lister != NULL) {
        fiber_join(lister);
    }
}

static void check_keys(struct client *client)
{
    client_connect_to(client, survivor(0));
    for (unsigned key = 0; key < KEYS; key++) {
        const struct reply *value = must(client, client_call(client, "GET key:%u", key));
        if (value->type != REPLY_TEXT || value->number != key) {
            fail("slow disks", "key:%u is lost", key);
        }
    }
    for (const struct counter *counter = counters; counter < counters + COUNTERS; counter++) {
        const int64_t value = must(client, client_call(client, "GET %s", counter->key))->number;
        if (value < counter->done || value > counter->done + counter->uncertain) {
            fail("slow disks", "%s is %ld after %ld increments", counter->key, (long)value,
                 (long)counter->done);
        }
    }
}

/* ---- the events. Each returns when it has ended ---- */

static void await(bool (*has_ended)(const struct view *view), const char *what)
{
    for (const uint64_t began = world_now(); !has_ended(survivor(0)->node->view);) {
        if (world_now() > began + EVENT_LIMIT) {
            fail("slow disks", "%s does not end", what);
        }
        fiber_sleep(50 * MS);
    }
}

/* NULL once it is removed. */
static const struct view_node *victim_in(const struct view *view)
{
    const int index = view_find(view, &victim->node->id);
    return index < 0 ? NULL : &view->nodes[index];
}

static bool is_down(const struct view *view)
{
    return victim_in(view)->status == NODE_DOWN;
}

static bool is_removed(const struct view *view)
{
    return victim_in(view) == NULL && !view->changing;
}

static bool is_drained(const struct view *view)
{
    return victim_in(view)->weight_current == 0 && !view->changing;
}

static bool has_grown(const struct view *view)
{
    bool has = view->node_count == scenario.node_count && !view->changing;
    for (size_t i = 0; i < view->node_count; i++) {
        has = has && view->nodes[i].status == NODE_UP && view->nodes[i].weight_current > 0;
    }
    return has;
}

/* Repeats nothing: the first request must succeed. The change may take many views. */
static void demand(struct client *client, const char *request)
{
    client_queue(client, "%s", request);
    const struct reply *reply = client_read_within(client, EVENT_LIMIT);
    if (reply == NULL || reply->type == REPLY_FAILURE) {
        fail("slow disks", "%s gets: %s", request, reply == NULL ? "no reply" : reply->text);
    }
}

static void stop(struct client *client)
{
    (void)client;
    host_ask_to_stop(victim);
    faults_await_stop(victim, EVENT_LIMIT);
    await(is_down, "the stop");
}

static void join(struct client *client)
{
    (void)client;
    scenario_start_node(host_at(scenario.node_count++));
    await(has_grown, "the join");
}

static void set_option(struct client *client)
{
    demand(client, "CONFIG SET slowlog-max-len 77");
    demand(client, "CONFIG SET slowlog-max-len 78");
}

static void kill_node(struct client *client)
{
    (void)client;
    trace("fault: %s is killed", victim->name);
    victim->watcher_delay = MS;
    host_kill(victim, false);
    await(is_down, "the failover");
}

/* The voter with the lowest id proposes first. */
static struct host *first_proposer(void)
{
    struct host *first = survivor(0);
    for (unsigned i = 1; i + 1 < founders; i++) {
        if (node_id_compare(&survivor(i)->node->id, &first->node->id) < 0) {
            first = survivor(i);
        }
    }
    return first;
}

/* Of three voters, none can be spared after a kill. The victim still votes during its stop. */
static void lose_node_beside_a_hanging_proposer(struct client *client)
{
    state_files_hang(first_proposer(), 2 * EVENT_LIMIT);
    if (founders == 3) {
        stop(client);
    } else {
        kill_node(client);
    }
    state_files_hang(first_proposer(), 0);
}

static void set_option_beside_a_hanging_disk(struct client *client)
{
    state_files_hang(first_proposer(), 2 * EVENT_LIMIT);
    set_option(client);
    state_files_hang(first_proposer(), 0);
}

static void drain(struct client *client)
{
    char request[128] = "";
    APPEND(request, "TORC.RING CHANGE %016llx %s 0",
           (unsigned long long)view_ring_tag(victim->node->view),
           naming_id(&victim->node->id).text);
    demand(client, request);
    await(is_drained, "the drain");
}

static void forget(struct client *client)
{
    char request[128] = "";
    kill_node(client);
    APPEND(request, "CLUSTER FORGET %s", naming_id(&victim->node->id).text);
    demand(client, request);
    await(is_removed, "the removal");
    victim->files = NULL; /* it comes back as a new node */
    if (scenario.persist != PERSIST_OFF) {
        disk_remove_files(victim, true);
    }
}

static void change_group(struct client *client)
{
    demand(client, "TORC.GROUP ADD slow PREFIXES key: counter:");
}

static void switch_persistence_on(struct client *client)
{
    demand(client, "CONFIG SET persist everysec");
    scenario.persist = PERSIST_EVERYSEC;
}

/* ---- what clients may see ---- */

enum promise {
    KEEPS_KEYS,  /* requests may fail meanwhile */
    FAILS_NONE,  /* requests may wait: the voters change, or slots have no primary */
    FAILS_OVER,  /* also, only slots with a copy at the victim wait, and for a limited time */
    KEEPS_LEASES /* no request fails, and no lease is lost */
};

static const struct event {
    const char *name;
    void (*happen)(struct client *client);
    enum promise promise;
    unsigned copies;     /* 0 = two */
    unsigned node_count; /* 0 = three or five */
    bool begins_without_files;
} events[] = {
    {"a kill", kill_node, .promise = FAILS_OVER},
    {"a stop", stop, .promise = KEEPS_LEASES},
    {"a join", join, .promise = KEEPS_LEASES, .node_count = 3},
    {"CONFIG SET", set_option, .promise = KEEPS_LEASES},
    {"a stop of a voter that is replaced", stop, .promise = FAILS_NONE, .node_count = 4},
    {"a stop with one copy", stop, KEEPS_KEYS, .copies = 1, .begins_without_files = true},
    {"a drain", drain, .promise = KEEPS_LEASES},
    {"CLUSTER FORGET", forget, .promise = KEEPS_KEYS},
    {"a group change", change_group, .promise = KEEPS_KEYS},
    {"persistence is switched on", switch_persistence_on, KEEPS_LEASES,
     .begins_without_files = true},
    {"a proposer's disk hangs", lose_node_beside_a_hanging_proposer, .promise = KEEPS_KEYS},
    {"CONFIG SET beside a disk that hangs", set_option_beside_a_hanging_disk,
     .promise = KEEPS_LEASES}};
static_assert(COUNT_OF(events) == 12, "CMakeLists.txt has a seed for each event and cluster");

static const struct event *chosen_event(void)
{
    return &events[(world_seed() - 1) % COUNT_OF(events)];
}

enum variation { QUICKER_SYNCS, FIVE_NODES, WITH_FILES, ONE_IS_SLOW };

static bool has(enum variation variation)
{
    return ((world_seed() - 1) / COUNT_OF(events) >> variation & 1) != 0;
}

static void check_promise(enum promise promise)
{
    const uint64_t failover_limit = sync_time == SECOND ? 6 * SECOND : 2 * SECOND;
    if (was_lease_lost && promise >= FAILS_OVER) {
        fail("slow disks", "a healthy node has lost its lease");
    }
    if (failed_lists > 0 || (longest_list > SECOND && promise == KEEPS_LEASES)) {
        fail("slow disks", "KEYS has failed %u times, and waited up to %.0f ms", failed_lists,
             (double)longest_list / MS);
    }
    for (const struct counter *counter = counters; counter < counters + COUNTERS; counter++) {
        const uint64_t limit = counter->has_copy_at_victim ? failover_limit : NO_PAUSE;
        trace("%s: %ld increments, %ld failed; the longest wait was %.0f ms", counter->key,
              (long)counter->done, (long)counter->failed, (double)counter->longest / MS);
        if (counter->failed > 0 && promise >= FAILS_NONE) {
            fail("slow disks", "%ld increments of %s have failed", (long)counter->failed,
                 counter->key);
        }
        if (counter->longest > limit && promise == FAILS_OVER) {
            fail("slow disks", "%s has waited %.0f ms", counter->key,
                 (double)counter->longest / MS);
        }
    }
}

void slow_disks_set_up(void)
{
    const struct event *event = chosen_event();
    scenario = (struct scenario){.node_count = has(FIVE_NODES) ? 5 : 3,
                                 .copies = event->copies != 0 ? event->copies : 2,
                                 .threads = 1,
                                 .lease = DEFAULT_LEASE,
                                 .has_sentinels =
                                     true}; /* they disconnect clients of a node that is cut off */
    if (event->node_count != 0) {
        scenario.node_count = event->node_count;
    }
    if (has(WITH_FILES) && !event->begins_without_files) {
        scenario.persist = PERSIST_EVERYSEC;
    }
    fibers_init(10);
}

static void delay_syncs(uint64_t delay)
{
    const struct host *only = survivor(draw_index(founders));
    for (unsigned i = 0; i < NODE_HOSTS; i++) {
        if (delay == 0 || !has(ONE_IS_SLOW) || host_at(i) == only) {
            disk_delay_syncs(host_at(i), delay);
        }
    }
}

void slow_disks_play(struct client *client)
{
    const struct event *event = chosen_event();
    founders = scenario.node_count;
    victim = host_at((unsigned)draw(1, founders - 1)); /* the first one could not join anew */
    sync_time = has(QUICKER_SYNCS) ? 300 * MS : SECOND;
    client_connect_to(client, survivor(0));
    must(client, client_call(client, "CONFIG SET proxy-timeout-ms 5000"));
    fiber_sleep(2 * DEFAULT_LEASE); /* until the new voters know all leases */
    start_load(client);
    if (event->promise == FAILS_NONE || event->promise == KEEPS_LEASES) {
        lister = fiber_start(NULL, "lister", list_keys, NULL);
    }
    trace("%s, with syncs of %.0f ms", event->name, (double)sync_time / MS);
    delay_syncs(sync_time);
    /* A node may or may not have found its disk slow by then. */
    fiber_sleep(draw(WRITE_EVERY, chance(0.5) ? SECOND : 10 * SECOND));
    event->happen(client);
    fiber_sleep(SECOND);
    end_load();
    check_promise(event->promise);
    check_keys(client);
    delay_syncs(0);
    fiber_sleep(4 * sync_time); /* the writes under way */
    client_close(client);
    scenario_end_load(client);
}

/* ---- power cuts ---- */

void slow_disks_set_up_power_cut(void)
{
    scenario = (struct scenario){.node_count = chance(0.5) ? 3 : 5, .copies = 2, .threads = 1};
    fibers_init(10);
}

void slow_disks_before_a_power_cut(struct client *client)
{
    for (unsigned i = 0; i < scenario.node_count; i++) {
        disk_delay_syncs(host_at(i), draw(0, 300 * MS));
    }
    client_connect(client);
    must(client, client_call(client, "CONFIG SET slowlog-max-len 77"));
    for (unsigned i = 0; i < scenario.node_count; i++) {
        host_kill(host_at(i), true);
        disk_delay_syncs(host_at(i), 0);
    }
    for (unsigned i = 0; i < scenario.node_count; i++) {
        scenario_start_node(host_at(i));
    }
    fiber_sleep(10 * LEASE); /* until they can decide a view, they show their last one */
    client_close(client);
    scenario_end_load(client);
    must(client, client_call(client, "CONFIG SET slowlog-log-slower-than 1000000"));
    const struct reply *found = must(client, client_call(client, "CONFIG GET slowlog-max-len"));
    if (found->items[1].number != 77) {
        fail("slow disks", "a power cut has undone a change that was answered");
    }
}
