#include "tests/sim/real/commits.h"

#include "node/core/node.h"
#include "replication/copy_internal.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/lists.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/planted.h"

#include <stdio.h>

#define NODES 3
#define PAIRS 24
#define COUNTERS 4
#define COMMIT_LIMIT (100 * MS) /* many times what a transaction takes */
#define FORGET_LIMIT (2 * SECOND)

static bool is_any_transaction_left(void)
{
    bool is_left = false;
    for (unsigned i = 0; i < scenario.node_count; i++) {
        for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
            const struct copy *copy = &host_at(i)->node->slots[slot].copy;
            is_left = is_left || (copy->attached && copy->transactions != NULL);
        }
    }
    return is_left;
}

static void start_lists(void)
{
    scenario.pause_max = 5 * MS;
    lists_add_writers(8, (unsigned)draw(3, LISTS));
}

static void end_lists(struct client *client)
{
    faults_slow_all_links(0);
    scenario_end_load(client);
    lists_check(client);
    for (const uint64_t began = world_now(); is_any_transaction_left(); fiber_sleep(10 * MS)) {
        if (world_now() > began + FORGET_LIMIT) {
            fail("transactions", "a slot keeps a vote or a decision for ever");
        }
    }
}

void commits_under_contention(struct client *client)
{
    faults_slow_all_links(4 * MS);
    start_lists();
    fiber_sleep(LEASE);
    end_lists(client);
}

void commits_beside_expiry(struct client *client)
{
    for (unsigned i = 0; i < 3; i++) {
        scenario_add_client("limiter", expiry_look_at_new_keys);
    }
    commits_under_contention(client);
}

void commits_during_hand_overs(struct client *client)
{
    faults_slow_all_links(4 * MS);
    start_lists();
    scenario.is_calm = false; /* a hand-over may abort a transaction that watches keys */
    faults_hand_over(client, 3);
    end_lists(client);
}

/* ---- one slow link ---- */

static unsigned tags[NODES]; /* the hash tag of a slot that each node leads */

static void find_tags(void)
{
    for (unsigned i = 0; i < NODES; i++) {
        char text[16];
        do {
            snprintf(text, sizeof(text), "%u", ++tags[i]);
        } while (!slot_leads(&host_at(i)->node->slots[slot_of_key(bytes_of(text))]));
    }
    scenario.pause_max = 20 * MS;
}

/* The script has the slot of x for a while before it writes there, so readers share that slot. */
static void count_in_x_and_y(struct client *client)
{
    must(client, client_call(client,
                             "EVAL `local next = (redis.call('get', ARGV[1]) or 0) + 1 "
                             "redis.call('set', ARGV[1], next) redis.call('set', ARGV[2], next)` "
                             "1 {%u}home {%u}x {%u}y",
                             tags[2], tags[0], tags[1]));
}

static void read_x_and_y(struct client *client)
{
    client_queue(client, "MULTI");
    client_queue(client, "GET {%u}x", tags[0]);
    client_queue(client, "GET {%u}y", tags[1]);
    client_queue(client, "EXEC");
    const struct reply *reply = client_read_exec(client, 2);
    if (outcome_of(client, reply) == OUTCOME_DONE &&
        reply->items[0].number != reply->items[1].number) {
        fail("transactions", "%s sees a part of a transaction", client->name);
    }
}

/* A whole transaction writes x and y between a reader's two reads. */
void commits_beside_a_slow_reader(struct client *client)
{
    find_tags();
    network_route(host_at(0), host_at(1))->delay = 10 * MS;
    network_route(host_at(0), host_at(2))->delay = 2 * MS;
    scenario_add_client("counter", count_in_x_and_y);
    for (unsigned i = 0; i < 3; i++) {
        scenario_add_client("reader", read_x_and_y);
    }
    fiber_sleep(LEASE);
    scenario_end_load(client);
}

/* A transaction reads y, and its step for x is still on the way. Meanwhile another client writes y,
 * and then x. The transaction must not see the second write without the first. */
void commits_with_a_slow_step(struct client *client)
{
    struct client other = {.name = "other", .is_steady = true};
    find_tags();
    client_connect_to(client, host_at(2));
    client_connect_to(&other, host_at(1));
    network_route(host_at(2), host_at(0))->delay = 20 * MS;
    for (unsigned round = 0; round < 3; round++) {
        client_queue(client, "MULTI");
        client_queue(client, "INCR {%u}home", tags[2]);
        client_queue(client, "GET {%u}y", tags[1]);
        client_queue(client, "INCRBY {%u}x 0", tags[0]);
        client_queue(client, "EXEC");
        client_send(client);
        fiber_sleep(5 * MS);
        must(&other, client_call(&other, "INCR {%u}y", tags[1]));
        must(&other, client_call(&other, "INCR {%u}x", tags[0]));
        const struct reply *reply = must(client, client_read_exec(client, 3));
        if (reply->items[2].number > reply->items[1].number) {
            fail("transactions", "a transaction sees a write, and misses the write before it");
        }
    }
    client_close(&other);
    scenario_end_load(client);
}

/* ---- deadlocks ---- */

static void count_in_any_order(struct client *client)
{
    const unsigned first = draw_index(COUNTERS);
    const uint64_t began = world_now();
    client_queue(client, "MULTI");
    for (unsigned i = 0; i < 3; i++) {
        client_queue(client, "INCR counter:%u", (first + i) % COUNTERS);
    }
    client_queue(client, "EXEC");
    must(client, client_read_exec(client, 3));
    if (world_now() > began + COMMIT_LIMIT) {
        fail("transactions", "%s has waited %.0f ms, as in a deadlock", client->name,
             (double)(world_now() - began) / MS);
    }
}

/* Two transactions that have prepared must not wait for each other: only a timeout would end that.
 */
void commits_in_opposite_orders(struct client *client)
{
    scenario.pause_max = 5 * MS;
    for (unsigned i = 0; i < 3; i++) {
        scenario_add_client("counter", count_in_any_order);
    }
    fiber_sleep(LEASE / 2);
    scenario_end_load(client);
}

/* ---- a crash ---- */

void commits_set_up_for_a_crash(void)
{
    scenario = (struct scenario){.node_count = NODES, .copies = (unsigned)draw(2, 3), .threads = 1};
}

static void send_pairs(struct client clients[PAIRS])
{
    for (unsigned i = 0; i < PAIRS; i++) {
        client_queue(&clients[i], "MSETNX first:%u 1 second:%u 1", i, i);
        client_send(&clients[i]);
    }
}

static void check_pairs(struct client *client)
{
    for (unsigned i = 0; i < PAIRS; i++) {
        if (must(client, client_call(client, "EXISTS first:%u second:%u", i, i))->number == 1) {
            fail("transactions", "only one key of pair %u is there", i);
        }
    }
}

/* The last messages of the node that crashes reach only one of the others. These two then have a
 * slow link, so that slots ask about their transactions during the takeover. */
void commits_during_a_crash(struct client *client)
{
    struct host *dying = scenario_any_host();
    const unsigned distance = (unsigned)draw(1, 2);
    const struct host *behind = host_at((dying->index + distance) % NODES);
    const struct host *ahead = host_at((dying->index + NODES - distance) % NODES);
    struct client clients[PAIRS];
    for (unsigned i = 0; i < PAIRS; i++) {
        clients[i] = (struct client){.name = "pair", .is_steady = true};
        client_connect_to(&clients[i], dying);
    }
    faults_slow_all_links(4 * MS);
    start_lists();
    fiber_sleep(draw(20 * MS, 60 * MS));
    send_pairs(clients);
    fiber_sleep(draw(0, 5 * MS));
    network_route(dying, behind)->delay = LEASE; /* what is on the wire is lost with the power */
    fiber_sleep(draw(0, 15 * MS));
    host_kill(dying, true);
    scenario.pause_max = LEASE;
    network_route(ahead, behind)->delay = draw(LEASE / 10, LEASE / 4);
    network_route(behind, ahead)->delay = draw(0, LEASE / 4);
    fiber_sleep(4 * LEASE);
    faults_slow_all_links(0);
    scenario_start_node(dying);
    for (unsigned i = 0; i < PAIRS; i++) {
        client_close(&clients[i]);
    }
    end_lists(client);
    check_pairs(client);
}

/* ---- early undos ---- */

#define EARLY_UNDOS_LIMIT (60 * SECOND) /* many times what the wanted events take */

/* How the holds have gone on whose changes were undone early. */
static struct early_undos {
    unsigned repeated; /* at another clock */
    unsigned aborted;
} early_undos;

void __real_copy_set_hold_clock(struct copy *copy, const struct copy_host *host,
                                const struct transaction_name *name, uint64_t clock);
REPLACE(void, copy_set_hold_clock, struct copy *copy, const struct copy_host *host,
        const struct transaction_name *name, uint64_t clock)
{
    const bool was_undone = copy_is_undone_early(copy);
    __real_copy_set_hold_clock(copy, host, name, clock);
    early_undos.repeated += was_undone && !copy_is_undone_early(copy);
}

void __real_copy_release(struct copy *copy, const struct copy_host *host,
                         const struct transaction_name *name);
REPLACE(void, copy_release, struct copy *copy, const struct copy_host *host,
        const struct transaction_name *name)
{
    early_undos.aborted += copy_is_undone_early(copy) && copy_has_hold(copy, name) &&
                           !transactions_has_prepared(copy->transactions);
    __real_copy_release(copy, host, name);
}

static struct host *find_early_undo(void)
{
    for (unsigned i = 0; i < NODES; i++) {
        for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
            if (copy_is_undone_early(&host_at(i)->node->slots[slot].copy)) {
                return host_at(i);
            }
        }
    }
    return NULL;
}

void __real_keyspace_journal_rewind(struct keyspace *all);
REPLACE(void, keyspace_journal_rewind, struct keyspace *all)
{
    if (is_planted(EARLY_UNDO_KEEPS)) {
        keyspace_journal_end(all);
        (void)!keyspace_journal_begin(all);
    }
    __real_keyspace_journal_rewind(all);
}

/* Long transactions restart each other, and are executed again. Then a node dies while some slot
 * has undone its changes early: that slot's primary, its replica, or the coordinator. */
void commits_with_early_undos(struct client *client)
{
    const uint64_t began = world_now();
    early_undos = (struct early_undos){0};
    faults_slow_all_links(2 * MS);
    start_lists();
    lists_make_transactions_long(0.8);
    while (early_undos.repeated == 0 || early_undos.aborted == 0 || find_early_undo() == NULL) {
        if (world_now() > began + EARLY_UNDOS_LIMIT) {
            fail("transactions", "after an early undo, %u holds were repeated and %u aborted",
                 early_undos.repeated, early_undos.aborted);
        }
        fiber_sleep(MS);
    }
    struct host *dying = chance(0.5) ? find_early_undo() : scenario_any_host();
    host_kill(dying, true);
    scenario.pause_max = LEASE;
    fiber_sleep(4 * LEASE);
    faults_slow_all_links(0);
    scenario_start_node(dying);
    end_lists(client);
}
