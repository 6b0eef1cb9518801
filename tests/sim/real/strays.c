#include "tests/sim/real/strays.h"

#include "node/core/node.h"
#include "ring/view/key_groups_sweep.h"
#include "tests/sim/real/disk.h"
#include "tests/sim/real/groups.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/scenario.h"

#include <stdio.h>
#include <string.h>

#define KEYS 24
#define RECOVERY_LIMIT (40 * SECOND)

static const struct change {
    const char *before, *change, *after; /* arguments of TORC.GROUP; `before` may be NULL */
} changes[] = {
    {NULL, "ADD g PREFIXES k", "REMOVE g"},
    {"ADD g PREFIXES k", "REMOVE g", "ADD g PREFIXES k"},
    {NULL, "ADD g REST", "REMOVE g"},
    {"ADD g REST", "REMOVE g", "ADD g REST"},
    {"ADD all REST", "ADD g PREFIXES k", "REMOVE g"},
};

static struct {
    const struct change *change;
    unsigned database;
    const void *marked[NODE_HOSTS]; /* the only file of each node before the mark */
    bool is_deleted[KEYS];          /* after the loss */
} strays;

static void enter_database(struct client *client)
{
    client_connect(client);
    must(client, client_call(client, "SELECT %u", strays.database));
}

static void write_keys(struct client *client)
{
    strays.change = &changes[draw_index(COUNT_OF(changes))];
    strays.database = chance(0.5) ? 0 : 3;
    enter_database(client);
    if (strays.change->before != NULL) {
        must(client, client_call(client, "TORC.GROUP %s", strays.change->before));
    }
    for (unsigned i = 0; i < KEYS; i++) {
        must(client, client_call(client, "SET k%u old", i));
    }
}

static bool exists(struct client *client, unsigned key)
{
    return must(client, client_call(client, "EXISTS k%u", key))->number != 0;
}

/* Deletions hold, also when the keys move once more. */
static void check_deletions(struct client *client)
{
    groups_check(client);
    enter_database(client);
    for (unsigned i = 0; i < KEYS; i++) {
        if (strays.is_deleted[i] && exists(client, i)) {
            fail("groups", "k%u is back, though it was deleted after the loss", i);
        }
        must(client, client_call(client, "DEL k%u", i));
    }
    must(client, client_call(client, "TORC.GROUP %s", strays.change->after));
    if (must(client, client_call(client, "KEYS k*"))->count != 0) {
        fail("groups", "deleted keys are back after the next change");
    }
    must(client, client_call(client, "SELECT 0"));
}

/* ---- TORC.RECOVER ACCEPT-LOSS ---- */

void strays_set_up_damage(void)
{
    scenario =
        (struct scenario){.node_count = chance(0.7) ? 3 : (unsigned)draw(1, 2),
                          .copies = (unsigned)draw(1, 2),
                          .threads = (unsigned)draw(1, 2),
                          .persist = (enum persist_mode)draw(PERSIST_SNAPSHOT, PERSIST_ALWAYS)};
}

/* Writes the text into the files of every node, in database 1. */
static void mark_files(struct client *client, const char *text)
{
    must(client, client_call(client, "SELECT 1"));
    if (scenario.persist != PERSIST_SNAPSHOT && chance(0.8)) {
        for (unsigned i = 0; i < 8 * scenario.node_count; i++) {
            must(client, client_call(client, "SET padding:%u #4000", i));
        }
        (void)client_call(client, "BGREWRITEAOF"); /* the next checkpoint is then far off */
        fiber_sleep(SECOND);
    }
    must(client, client_call(client, "SAVE"));
    for (unsigned i = 0; i < scenario.node_count; i++) {
        strays.marked[i] = disk_only_file(host_at(i));
    }
    for (unsigned i = 0; i < 8 * scenario.node_count; i++) {
        must(client, client_call(client, "SET mark:%u %s", i, text));
    }
    must(client, client_call(client, "SAVE"));
    enter_database(client);
}

/* True if the node's files have the keys before the mark, and so keep them: no checkpoint has
 * replaced the log since then. */
static bool logs_keys_before_mark(const struct host *host)
{
    return strays.marked[host->index] != NULL && strays.marked[host->index] == disk_only_file(host);
}

static void delete_one(struct client *deleter)
{
    const unsigned key = draw_index(KEYS / 3);
    if (!client_connect_to(deleter, scenario_any_host())) {
        return;
    }
    deleter->deadline = world_now() + LEASE / 4;
    const struct reply *reply = client_call(deleter, "SELECT %u", strays.database);
    if (reply != NULL && reply->type != REPLY_FAILURE) {
        reply = client_call(deleter, "DEL k%u", key);
        strays.is_deleted[key] |= reply != NULL && reply->type == REPLY_NUMBER;
    }
    deleter->deadline = 0;
}

static void delete_early(struct client *deleter)
{
    for (; scenario.phase == PHASE_LOAD; fiber_sleep(draw(MS, LEASE / 4))) {
        delete_one(deleter);
    }
}

/* A request that has waited for gathering must not be refused by a node that is a view behind. */
static void read_during_gathering(struct client *reader)
{
    for (; scenario.phase == PHASE_LOAD; fiber_sleep(2 * MS)) {
        struct host *host = scenario_any_host();
        const struct node *node = host_runs(host) ? host->node : NULL;
        if (node == NULL || !key_groups_are_gathering(node_groups(node)) ||
            !view_serves_all_slots(node->view) || !client_connect_to(reader, host)) {
            continue;
        }
        const struct reply *reply = client_call(reader, "MGET k0 k1 k2 k3 k4 k5 k6 k7");
        if (reply != NULL && strstr(reply->text, "keys are moving") != NULL) {
            fail("groups", "a read is refused after it has waited for gathering");
        }
    }
}

/* The nodes start at different times, so that some slots are served before others. */
static void recover(struct client *client)
{
    struct route *slow = network_route(scenario_any_host(), scenario_any_host());
    slow->delay = LEASE / 16; /* so that one node gets the views later than another */
    for (unsigned i = 0; i < scenario.node_count; i++) {
        scenario_start_node(host_at(i));
        fiber_sleep(chance(0.2) ? draw(0, 3 * LEASE) : 0);
    }
    scenario_add_listener("deleter", delete_early);
    scenario_add_listener("reader", read_during_gathering);
    for (const uint64_t began = world_now(); !healing_succeeds(client, 2 * SECOND);) {
        if (world_now() > began + RECOVERY_LIMIT) {
            fail("healing", "the cluster does not recover");
        }
        if (client_connect_to(client, scenario_any_host())) {
            (void)client_call(client, "TORC.RECOVER ACCEPT-LOSS");
        }
    }
    slow->delay = 0;
}

void strays_after_damage(struct client *client)
{
    write_keys(client);
    mark_files(client, "before-the-change");
    must(client, client_call(client, "TORC.GROUP %s", strays.change->change));
    for (unsigned i = KEYS - KEYS / 3; i < KEYS; i++) {
        must(client, client_call(client, "DEL k%u", i));
    }
    must(client, client_call(client, "SAVE"));
    client_close(client);

    /* If all slots go back to the mark, no key is lost. Otherwise some may have been nowhere. */
    const bool hits_all = chance(0.5);
    bool keeps_all = hits_all;
    bool is_intact[NODE_HOSTS] = {0};
    bool must_stay_deleted[KEYS] = {0};
    for (unsigned i = 0; i < scenario.node_count; i++) {
        const struct node *node = host_at(i)->node;
        is_intact[i] = !hits_all && chance(0.4);
        for (unsigned key = KEYS - KEYS / 3; key < KEYS && is_intact[i]; key++) {
            char name[8] = "";
            APPEND(name, "k%u", key);
            must_stay_deleted[key] |=
                slot_leads(&node->slots[key_groups_slot(node_groups(node), bytes_of(name))]);
        }
    }
    for (unsigned i = 0; i < scenario.node_count; i++) {
        keeps_all = keeps_all && logs_keys_before_mark(host_at(i));
        host_kill(host_at(i), true);
    }
    for (unsigned i = 0; i < scenario.node_count; i++) {
        if (hits_all || (!is_intact[i] && chance(0.5))) {
            const bool is_hit = disk_damage_text(host_at(i), "before-the-change");
            keeps_all = keeps_all && is_hit;
        } else if (!is_intact[i]) {
            (void)disk_damage(host_at(i));
        }
    }
    recover(client);
    scenario_end_load(client);
    groups_await_steady(client);
    enter_database(client);
    trace("all keys must be there: %s", keeps_all ? "yes" : "no");
    for (unsigned i = 0; i < KEYS; i++) {
        if (keeps_all && i >= KEYS / 3 && !exists(client, i)) {
            fail("groups", "k%u is lost, though the files had it before the damage", i);
        }
        if (must_stay_deleted[i] && exists(client, i)) {
            fail("groups", "k%u is back in a slot that has lost nothing", i);
        }
    }
    check_deletions(client);
}

/* ---- --acks primary ---- */

void strays_set_up_lagging_replicas(void)
{
    scenario = (struct scenario){.node_count = 3, .copies = 2, .threads = 1};
    APPEND(scenario.options, "--acks primary ");
}

void strays_after_a_failover(struct client *client)
{
    struct host *host = host_at((unsigned)draw(1, 2)); /* node 0 has the operator */
    client_connect_to(client, host_at(0));
    write_keys(client);
    fiber_sleep(LEASE);
    struct route *routes[] = {network_route(host, host_at(0)),
                              network_route(host, host_at(3 - host->index))};
    routes[draw_index(2)]->delay = LEASE / 8;
    client_queue(client, "TORC.GROUP %s", strays.change->change);
    const bool has_ended = client_read_within(client, draw(0, 4 * LEASE)) != NULL;
    host_kill(host, true);
    routes[0]->delay = routes[1]->delay = 0;
    if (!has_ended) {
        (void)client_read(client);
    }
    fiber_sleep(draw(0, 3 * LEASE));
    scenario_end_load(client);
    groups_await_steady(client);
    enter_database(client);
    for (unsigned i = 0; i < KEYS; i++) {
        if (!exists(client, i)) {
            fail("groups", "k%u is lost, though its replica had it before the change", i);
        }
    }
    must(client, client_call(client, "TORC.GROUP %s", strays.change->change));
    check_deletions(client);
}
