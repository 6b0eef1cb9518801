#include "tests/sim/real/named_scripts.h"

#include "tests/sim/real/causes.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/ledgers.h"
#include "tests/sim/real/network.h"

#include <stdio.h>
#include <string.h>

#define CALLERS 3
#define PIPELINE_WRITES_MAX 6
#define RESETS 12
#define KEEPER 0 /* this node is neither flushed nor killed, so the cluster keeps every script */

/* The words of a call are its one or two ledgers, and then the number of its write. */
static const struct way {
    unsigned weight;
    unsigned ledger_count, declared_count;
    const char *text; /* NULL = a plain RPUSH */
} ways[] = {
    {20, 1, 0, NULL},
    {20, 1, 1, "return redis.call('rpush', KEYS[1], ARGV[1])"},
    {10, 1, 1, "local length = redis.call('rpush', KEYS[1], ARGV[1]) return length"},
    {1, 1, 1, "for i = 1, 200000 do end return redis.call('rpush', KEYS[1], ARGV[1])"},
    {3, 1, 0, "return redis.call('rpush', ARGV[1], ARGV[2])"},
    {6, 2, 2,
     "return {redis.call('rpush', KEYS[1], ARGV[1]), redis.call('rpush', KEYS[2], ARGV[1])}"},
    {3, 2, 1,
     "return {redis.call('rpush', KEYS[1], ARGV[2]), redis.call('rpush', ARGV[1], ARGV[2])}"},
};

static const char *names[COUNT_OF(ways)];

/* ---- clients ---- */

static size_t draw_way(void)
{
    size_t chosen = 0;
    unsigned weights = 0;
    for (size_t i = 0; i < COUNT_OF(ways); i++) {
        weights += ways[i].weight;
        chosen = draw_index(weights) < ways[i].weight ? i : chosen;
    }
    return chosen;
}

/* Most writes of a pipeline have its `home` ledger as their first or second one. */
static struct ledger_write *queue_write(struct client *client, unsigned home)
{
    const size_t index = draw_way();
    const struct way *way = &ways[index];
    struct ledger_write *write = ledgers_begin_write(way->ledger_count);
    if (write->parts[0].ledger != home && write->parts[1].ledger != home && chance(0.8)) {
        write->parts[draw_index(way->ledger_count)].ledger = home;
    }
    char words[128] = "";
    if (way->text == NULL) {
        APPEND(words, "RPUSH");
    } else {
        APPEND(words, "EVALSHA %s %u", names[index], way->declared_count);
    }
    for (size_t i = 0; i < write->part_count; i++) {
        APPEND(words, " %s", ledger_key(write->parts[i].ledger));
    }
    client_queue(client, "%s %u", words, write->number);
    return write;
}

/* A node that lacks a script gets it from the keeper, unless a fault prevents that. */
static bool has_missed_the_keeper(const struct reply *reply)
{
    return reply != NULL && strstr(reply->text, "NOSCRIPT") != NULL &&
           reply->asking.host != host_at(KEEPER) &&
           causes_explain(SYMPTOM_SILENT_NODE | SYMPTOM_CLUSTERDOWN, reply->asking.host,
                          reply->asking.began);
}

/* `lengths`: of each ledger, by the earlier replies of the pipeline. */
static void check_order(const struct ledger_write *write, int64_t lengths[LEDGERS])
{
    for (size_t i = 0; i < write->part_count; i++) {
        const struct ledger_part *part = &write->parts[i];
        if (part->replied <= lengths[part->ledger]) {
            fail("order", "write %u overtakes an earlier write of its pipeline in %s",
                 write->number, ledger_key(part->ledger));
        }
        lengths[part->ledger] = part->replied;
    }
}

static void send_pipeline(struct client *client)
{
    struct ledger_write *writes[PIPELINE_WRITES_MAX];
    int64_t lengths[LEDGERS] = {0};
    const size_t count = draw(2, PIPELINE_WRITES_MAX);
    const unsigned home = draw_index(LEDGERS);
    /* Only a node that has a script sends its name, so most pipelines go to the keeper. */
    if (chance(0.2) &&
        !client_connect_to(client, chance(0.6) ? host_at(KEEPER) : scenario_any_host())) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        writes[i] = queue_write(client, home);
        if (chance(0.2)) { /* so that later writes also arrive between a refusal and its retry */
            client_send(client);
            fiber_sleep(draw(0, 2 * MS));
        }
    }
    for (size_t i = 0; i < count; i++) {
        const struct reply *reply = client_read(client);
        if (has_missed_the_keeper(reply)) {
            writes[i]->span.outcome = OUTCOME_REFUSED;
        } else if (ledgers_end_write(writes[i], client, reply)) {
            check_order(writes[i], lengths);
        }
    }
}

/* ---- faults ---- */

static struct host *any_but_the_keeper(void)
{
    return host_at((KEEPER + 1 + draw_index(scenario.node_count - 1)) % scenario.node_count);
}

/* On the direct port, SCRIPT FLUSH concerns only that node. */
static void flush_caches(struct client *client)
{
    client->port = DIRECT_PORT;
    while (scenario.phase == PHASE_LOAD) {
        if (client_connect_to(client, any_but_the_keeper())) {
            (void)outcome_of(client, client_call(client, "SCRIPT FLUSH"));
        }
        fiber_sleep(draw(0, 20 * MS));
    }
}

static void restart_a_node(struct client *client)
{
    struct host *host = any_but_the_keeper();
    healing_await(client);
    scenario_await_burst();
    host_kill(host, chance(0.5));
    fiber_sleep(draw(MS, 2 * LEASE));
    scenario_start_node(host);
    healing_await(client);
}

static void reset_connections(void)
{
    for (unsigned i = 0; i < RESETS; i++) {
        scenario_await_burst();
        network_reset_one(host_at(KEEPER), any_but_the_keeper());
        fiber_sleep(draw(0, 30 * MS));
    }
}

/* ---- the scenario ---- */

void named_scripts_set_up(void)
{
    scenario =
        (struct scenario){.node_count = 3, .copies = 2, .pause_max = 100 * MS, .vanishing = 0.02};
}

void named_scripts_in_pipelines(struct client *client)
{
    client_connect_to(client, host_at(KEEPER));
    for (size_t i = 0; i < COUNT_OF(ways); i++) {
        if (ways[i].text != NULL) {
            names[i] = must(client, client_call(client, "SCRIPT LOAD `%s`", ways[i].text))->text;
        }
    }
    scenario_add_listener("flusher", flush_caches);
    for (unsigned i = 0; i < CALLERS; i++) {
        scenario_add_client("caller", send_pipeline);
    }
    fiber_sleep(LEASE); /* no fault explains an error yet */
    faults_slow_all_links(2 * MS);
    faults_hand_over(client, 1);
    restart_a_node(client);
    reset_connections();
    faults_slow_all_links(0);
    scenario_end_load(client);
    healing_await_requests(client);
    ledgers_check(client);
}
