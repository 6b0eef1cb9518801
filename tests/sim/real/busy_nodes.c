#include "tests/sim/real/busy_nodes.h"

#include "node/scripts/script_worker.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/scenario.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NODES 3
#define STEP 250 /* microseconds of work */

/* Work takes no simulated time, so scripts say by redis.log what happens to their thread. */
#define BEGIN "redis.log(0, 'begins') "
#define LOOK_AT_CLOCK "for j = 1, 3000 do end "
#define WORK(steps) "for i = 1, " #steps " do redis.log(0, 'works') " LOOK_AT_CLOCK "end "
#define PREEMPTED "for i = 1, 4 do redis.log(0, 'is preempted') " LOOK_AT_CLOCK "end "
#define ON_HELPER(ms) WORK(6) "redis.log(0, 'takes " #ms "') " /* no worker gets so far */

static struct {
    unsigned begun; /* executions, also those that were undone */
    unsigned on_helpers, running, most_running;
} runs;

static void take_long(uint64_t time)
{
    trace("a helper of %s takes %.0f ms", host_self()->name, (double)time / MS);
    runs.on_helpers++;
    runs.running++;
    runs.most_running = runs.running > runs.most_running ? runs.running : runs.most_running;
    fiber_sleep(time);
    runs.running--;
}

void __real_script_worker_log(struct worker *worker, int level, struct bytes text);
REPLACE(void, script_worker_log, struct worker *worker, int level, struct bytes text)
{
    if (bytes_equal(text, BYTES_LITERAL("begins"))) {
        runs.begun++;
    } else if (bytes_equal(text, BYTES_LITERAL("works"))) {
        fiber_sleep(STEP);
    } else if (bytes_equal(text, BYTES_LITERAL("is preempted"))) {
        fiber_freeze(fiber_self(), 5 * MS);
        fiber_sleep(1);
    } else if (text.size > 6 && memcmp(text.data, "takes ", 6) == 0) {
        take_long(strtoul(text.data + 6, NULL, 10) * MS);
    } else {
        __real_script_worker_log(worker, level, text);
    }
}

void busy_set_up(void)
{
    scenario = (struct scenario){.node_count = NODES, .copies = 2, .threads = 2, .is_calm = true};
    fibers_init(0); /* the seed's preemptions count as work */
}

static void connect_to(struct client *client, unsigned node)
{
    *client = (struct client){.name = "patient", .is_steady = true};
    client_connect_to(client, host_at(node % NODES));
}

static long helper_tasks(void)
{
    long tasks = 0;
    for (unsigned node = 0; node < NODES; node++) {
        struct client client;
        connect_to(&client, node);
        const char *info = must(&client, client_call(&client, "INFO torc"))->text;
        tasks += strtol(strstr(info, "helper_tasks:") + strlen("helper_tasks:"), NULL, 10);
        client_close(&client);
    }
    return tasks;
}

/* ---- work that is repeated ---- */

void busy_with_preempted_scripts(struct client *client)
{
    static const char *const keys[] = {"0", "1 a", "2 a b"};
    const long tasks = helper_tasks();
    for (size_t i = 0; i < COUNT_OF(keys); i++) {
        must(client, client_call(client, "EVAL `" PREEMPTED "` %s", keys[i]));
    }
    client_queue(client, "MULTI");
    client_queue(client, "EVAL `" PREEMPTED "return 7` 0"); /* no helper could take it over */
    client_queue(client, "EXEC");
    const struct reply *reply = must(client, client_read_exec(client, 1));
    if (reply->items[0].number != 7 || helper_tasks() != tasks) {
        fail("time limits", "a preempted script was taken for a long one");
    }
    must(client, client_call(client, "EVAL `" WORK(6) "` 1 a"));
    if (helper_tasks() == tasks) {
        fail("time limits", "a long script has stayed on a worker");
    }
    scenario_end_load(client);
}

static void expect_few_repeats(unsigned calls, const char *what)
{
    trace("%u calls of %s have begun %u times", calls, what, runs.begun);
    if (runs.begun > calls + calls / 4) {
        fail("time limits", "%u calls of %s have begun %u times", calls, what, runs.begun);
    }
    runs.begun = 0;
}

/* Work just over a worker's limit is seldom begun twice, and short work soon stays there again. */
void busy_with_overruns(struct client *client)
{
    static const char script[] = "EVAL `" BEGIN "if ARGV[1] == 'long' then " WORK(6) "end`";
    const unsigned calls = 100;
    for (unsigned keys = 0; keys < 2; keys++) {
        for (unsigned i = 0; i < calls; i++) {
            must(client, client_call(client, "%s %s long", script, keys == 0 ? "0" : "1 a"));
        }
        expect_few_repeats(calls, "a script");
        fiber_sleep(100 * MS);
        const long tasks = helper_tasks();
        must(client, client_call(client, "%s %s short", script, keys == 0 ? "0" : "1 a"));
        if (helper_tasks() != tasks) {
            fail("time limits", "a script that has become short still goes to a helper");
        }
    }
    for (unsigned i = 0; i < 100; i++) {
        must(client, client_call(client, "RPUSH {a}list %u", i));
    }
    runs.begun = 0;
    for (unsigned i = 0; i < calls; i++) {
        client_queue(client, "MULTI");
        client_queue(client, "LRANGE {a}list 0 9"); /* more than a short attempt allows */
        client_queue(client, "EVAL `" BEGIN "` 1 a");
        client_queue(client, "LRANGE {a}list 0 -1");
        client_queue(client, "EXEC");
        must(client, client_read_exec(client, 3));
    }
    expect_few_repeats(calls, "a transaction");
    scenario_end_load(client);
}

/* ---- queues ---- */

/* The queues for one slot, and for the helpers, take many times --proxy-timeout-ms, but move. */
void busy_with_queues(struct client *client)
{
    static const char *const others[] = {"GET {a}x",
                                         "SET {a}x 1",
                                         "MGET {a}x b c d",
                                         "MSET {a}x 1 b 1 c 1",
                                         "KEYS none",
                                         "DBSIZE",
                                         "MSETNX {a}y 1 b 1",
                                         "SUNION {a}set {b}set",
                                         "EVAL `return 1` 2 a b"};
    static struct client clients[120];
    const bool has_one_slot = chance(0.5);
    must(client, client_call(client, "CONFIG SET proxy-timeout-ms 300"));
    for (unsigned i = 0; i < COUNT_OF(clients); i++) {
        connect_to(&clients[i], draw_index(NODES));
    }
    for (unsigned i = 0; i < COUNT_OF(clients); i++) {
        if (i % 4 == 3) {
            client_queue(&clients[i], "%s", others[draw_index(COUNT_OF(others))]);
        } else if (has_one_slot) {
            client_queue(&clients[i], "EVAL `" ON_HELPER(20) "` 1 a");
        } else {
            client_queue(&clients[i], "EVAL `" ON_HELPER(150) "` 1 %s:%u", i < 99 ? "key" : "{a}",
                         i);
        }
        client_send(&clients[i]);
        fiber_sleep(draw(0, MS));
    }
    for (unsigned i = 0; i < COUNT_OF(clients); i++) {
        must(&clients[i], client_read(&clients[i]));
        client_close(&clients[i]);
    }
    scenario_end_load(client);
}

/* Reads queue for a helper, or for their slot, while their clients reset the connections. */
void busy_with_reset_readers(struct client *client)
{
    struct client writers[NODES * 3 + 1];
    struct client readers[12];
    for (unsigned i = 0; i < COUNT_OF(writers); i++) {
        connect_to(&writers[i], i);
        client_queue(&writers[i], "EVAL `" ON_HELPER(900) "` %s", i == 0 ? "1 a" : "0");
        client_listen(&writers[i], 10 * MS);
    }
    for (unsigned i = 0; i < COUNT_OF(readers); i++) {
        connect_to(&readers[i], i);
        client_queue(&readers[i], "EVAL_RO `" ON_HELPER(10) "` 1 %s:%u", i % 2 ? "{a}" : "key", i);
        client_listen(&readers[i], 10 * MS);
    }
    for (unsigned i = 0; i < COUNT_OF(readers); i++) {
        socket_reset(readers[i].fd);
        client_close(&readers[i]);
    }
    for (unsigned i = 0; i < COUNT_OF(writers); i++) {
        must(&writers[i], client_read(&writers[i]));
        client_close(&writers[i]);
    }
    fiber_sleep(SECOND);
    if (runs.on_helpers != COUNT_OF(writers)) {
        fail("time limits", "helpers have executed %zu reads that nobody waits for",
             runs.on_helpers - COUNT_OF(writers));
    }
    scenario_end_load(client);
}

void busy_set_up_many_workers(void)
{
    busy_set_up();
    scenario.threads = (unsigned)draw(1, 12);
}

/* A node has a helper for each worker, and four at least. Scripts leave one of them free. */
void busy_with_many_helpers(struct client *client)
{
    const unsigned helpers = scenario.threads > 4 ? scenario.threads : 4;
    struct client clients[16];
    for (unsigned i = 0; i < COUNT_OF(clients); i++) {
        connect_to(&clients[i], 0);
        client_queue(&clients[i], "EVAL `" ON_HELPER(100) "` 0");
        client_send(&clients[i]);
    }
    for (unsigned i = 0; i < COUNT_OF(clients); i++) {
        must(&clients[i], client_read(&clients[i]));
        client_close(&clients[i]);
    }
    if (runs.most_running != helpers - 1) {
        fail("turns", "%u workers run %u long scripts at once", scenario.threads,
             runs.most_running);
    }
    scenario_end_load(client);
}

/* ---- replication ---- */

#define REFILLED_MB 24
#define REFILL_TIME (3500 * MS)

void busy_set_up_one_worker(void)
{
    busy_set_up();
    scenario.copies = NODES;
    scenario.threads = 1;
    scenario.is_calm = false;
}

/* Keeps a worker busy, with pipelines that take longer than two leases. */
static void saturate(struct client *client)
{
    const unsigned count = 1000;
    struct host *host = client->context;
    while (scenario.phase == PHASE_LOAD) {
        if (!host_runs(host) || !client_connect_to(client, host)) {
            fiber_sleep(10 * MS);
            continue;
        }
        for (unsigned i = 0; i < count; i++) {
            client_queue(client, "EVAL `redis.log(0, 'works') redis.log(0, 'works')` 0");
        }
        for (unsigned i = 0; i < count && client_read(client) != NULL; i++) {
        }
    }
}

static long epoch_at(struct client *client)
{
    static const char field[] = "cluster_current_epoch:";
    const char *info = must(client, client_call(client, "CLUSTER INFO"))->text;
    return strtol(strstr(info, field) + strlen(field), NULL, 10);
}

/* While clients take all the time of all workers, replicas keep up, and a refill gets on. */
void busy_during_a_refill(struct client *client)
{
    network_set_window(1024 * 1024); /* or TCP would be the limit */
    client_connect_to(client, host_at(0));
    for (unsigned i = 0; i < 50 * REFILLED_MB; i++) {
        must(client, client_call(client, "SET key:%u #20000", i));
    }
    const long epoch = epoch_at(client);
    for (unsigned i = 0; i < 2 * NODES; i++) {
        scenario_add_client("glutton", saturate)->context = host_at(i % NODES);
    }
    for (const uint64_t began = world_now(); world_now() < began + 4 * LEASE;) {
        must(client, client_call(client, "SET small:%u 1", draw_index(100)));
    }
    if (epoch_at(client) != epoch) {
        fail("time limits", "a busy node was taken for a failed one");
    }
    host_kill(host_at(2), false);
    fiber_sleep(2 * LEASE);
    scenario_start_node(host_at(2));
    const uint64_t began = world_now();
    const bool is_healed = healing_succeeds(client, 5 * REFILL_TIME);
    trace("the refill takes %.0f ms", (double)(world_now() - began) / MS);
    if (!is_healed || world_now() > began + REFILL_TIME) {
        fail("time limits", "a refill takes %.0f ms", (double)(world_now() - began) / MS);
    }
    scenario_end_load(client);
}
