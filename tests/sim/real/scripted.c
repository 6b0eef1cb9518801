#include "tests/sim/real/scripted.h"

#include "tests/sim/real/faults.h"
#include "tests/sim/real/healing.h"

#include <string.h>

#define LONG_SIZE 10000 /* of a value that a helper reads */

static void with_three_nodes_and_no_fault(void)
{
    scenario = (struct scenario){.node_count = 3, .copies = 2, .threads = 2, .is_calm = true};
    fibers_init(10);
}

/* A script that finds a key of another slot is undone, and goes to the coordinator. The worker once
 * kept that result if the script was held meanwhile, and took its next long command for a script.
 */
static void cross_slots(struct client *client)
{
    const unsigned key = draw_index(4);
    (void)outcome_of(client, client_call(client,
                                         "EVAL `redis.call('incr', KEYS[1]) "
                                         "return redis.call('incr', ARGV[1])` 1 count:%u count:%u",
                                         key, (key + 1) % 4));
}

static void read_for_long(struct client *client)
{
    client_queue(client, "MULTI");
    client_queue(client, "GET long:%u", draw_index(2));
    client_queue(client, "GET long:%u", 2 + draw_index(2));
    client_queue(client, "EXEC");
    const struct reply *reply = must(client, client_read_exec(client, 2));
    if (reply->count != 2 || strlen(reply->items[1].text) != LONG_SIZE) {
        fail("errors", "%s gets other values", client->name);
    }
}

static void scripts_beside_long_commands(struct client *client)
{
    for (unsigned i = 0; i < 4; i++) {
        must(client, client_call(client, "SET long:%u #%d", i, LONG_SIZE));
    }
    for (unsigned i = 0; i < 4; i++) {
        scenario_add_client("script", cross_slots);
        scenario_add_client("reader", read_for_long);
    }
    fiber_sleep(100 * MS);
    scenario_end_load(client);
}

static void with_three_nodes(void)
{
    scenario = (struct scenario){.node_count = 3, .copies = 3, .threads = 2};
}

static void lead_all_slots(struct client *client, struct host *host)
{
    client_connect_to(client, host);
    must(client, client_call(client, "CLUSTER FAILOVER"));
    fiber_sleep(LEASE);
}

/* A pop that began to wait before its node was deposed once kept the check of that lease. Long
 * after, it took a value at another node, and replied UNCERTAIN. */
static void pop_at_a_node_that_was_deposed(struct client *client)
{
    struct client waiter = {.name = "waiter", .is_steady = true};
    lead_all_slots(client, host_at(1));
    client_connect_to(&waiter, host_at(1));
    client_queue(&waiter, "BLPOP bell 10");
    client_listen(&waiter, 10 * MS);
    lead_all_slots(client, host_at(0));
    faults_pause(host_at(1), 2 * LEASE);
    healing_await(client);
    must(client, client_call(client, "RPUSH bell 1"));
    must(&waiter, client_read(&waiter));
    client_close(&waiter);
    scenario_end_load(client);
}

static void with_failing_allocations(void)
{
    scenario.node_count = 3;
    scenario.copies = 2;
    scenario.is_calm = false;
    scenario.allocations_fail = true;
}

static void with_full_memory(void)
{
    scenario.memory_is_limited = true;
    scenario.has_large_values = false;
}

const struct script scripts[] = {
    {"full-memory", with_full_memory, NULL},
    {"scripts-beside-long-commands", with_three_nodes_and_no_fault, scripts_beside_long_commands},
    {"pop-at-a-node-that-was-deposed", with_three_nodes, pop_at_a_node_that_was_deposed},
    {"failing-allocations", with_failing_allocations, NULL},
    {NULL, NULL, NULL}};
