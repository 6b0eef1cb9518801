#include "tests/sim/real/narrow_disks.h"

#include "node/core/node.h"
#include "tests/sim/real/compared_copies.h"
#include "tests/sim/real/disk.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/scenario.h"

#include <stdlib.h>
#include <string.h>

#define KEYS 1000
#define VALUE_SIZE 4000
#define DATA_BYTES ((uint64_t)KEYS * VALUE_SIZE) /* twice the queue of a narrow disk */
#define BANDWIDTH 1000000                        /* bytes a second */
#define TRICKLE (BANDWIDTH / 50)
#define HOPELESS_LIMIT (30 * SECOND)
#define WRITE_LIMIT LEASE /* a view may fall into a write; a full queue takes longer to write */

enum arrival { BY_RESTART, BY_RETURN, BY_JOIN, ARRIVALS };

static struct host *receiver;
static const char *tag = "";

void narrow_disks_set_up(void)
{
    scenario = (struct scenario){.node_count = 3, .copies = 3, .persist = PERSIST_EVERYSEC};
    compared_copies_force(0);
}

static enum arrival arrival_of_seed(void)
{
    return (enum arrival)(world_seed() % ARRIVALS);
}

void narrow_disks_set_up_arrival(void)
{
    narrow_disks_set_up();
    scenario.node_count -= arrival_of_seed() == BY_JOIN;
}

static void fill(struct client *client)
{
    client_connect_to(client, host_at(0));
    for (unsigned i = 0; i < KEYS; i++) {
        must(client, client_call(client, "SET %skey:%u #%d", tag, i, VALUE_SIZE));
        if ((i + 1) % (KEYS / 4) == 0) { /* or the writes could overflow the log's queue */
            must(client, client_call(client, "SAVE"));
        }
    }
}

static void await_down(void)
{
    for (;; fiber_sleep(MS)) {
        const struct view *view = host_at(0)->node->view;
        if (view->nodes[view_find(view, &receiver->node->id)].status == NODE_DOWN) {
            return;
        }
    }
}

/* The receiver begins to get all slots. */
static void arrive(struct client *client, enum arrival arrival)
{
    if (arrival == BY_JOIN) {
        scenario.node_count++;
        scenario_start_node(receiver);
    } else if (arrival == BY_RESTART) {
        host_kill(receiver, false);
        fiber_sleep(3 * LEASE);
        scenario_start_node(receiver);
    } else {
        faults_set_apart(receiver, true);
        await_down();
        for (unsigned i = 0; i < KEYS; i += 4) { /* or the slots would need no comparison */
            must(client, client_call(client, "PEXPIRE %skey:%u 9000000", tag, i));
        }
        faults_set_apart(receiver, false);
    }
}

static void write_promptly(struct client *client)
{
    client->is_steady = true;
    client_connect_to(client, host_at(0));
    for (; scenario.phase == PHASE_LOAD; fiber_sleep(10 * MS)) {
        const uint64_t began = world_now();
        must(client, client_call(client, "SET %sbusy:%u 1", tag, draw_index(50)));
        must(client, client_call(client, "SET other:%u 1", draw_index(50)));
        if (world_now() > began + WRITE_LIMIT) {
            fail("disks", "writes have waited %.0f ms", (double)(world_now() - began) / MS);
        }
    }
}

static void await_refill(struct client *client, uint64_t limit)
{
    if (!healing_succeeds(client, limit)) {
        fail("disks", "the refill takes more than %.0f s", (double)limit / SECOND);
    }
}

static long failures_of_receiver(struct client *client)
{
    client_connect_to(client, receiver);
    const char *text = must(client, client_call(client, "INFO persistence"))->text;
    return strtol(strstr(text, "disk_failures:") + strlen("disk_failures:"), NULL, 10);
}

/* The receiver's files alone must have all keys. */
static void check_files(struct client *client)
{
    must(client, client_call(client, "WAITAOF 1 2 0"));
    client_close(client);
    for (unsigned i = 0; i < scenario.node_count; i++) {
        host_kill(host_at(i), true);
        if (host_at(i) != receiver) {
            disk_remove_files(host_at(i), true);
        }
    }
    healing_await(client);
    const size_t count = must(client, client_call(client, "KEYS *key:*"))->count;
    if (count != KEYS) {
        fail("promises", "the files have %zu of %d keys", count, KEYS);
    }
}

void narrow_disks_pace_a_refill(struct client *client)
{
    const enum arrival arrival = arrival_of_seed();
    tag = world_seed() % 2 == 0 ? "" : "{one}";
    receiver = host_at(2);
    fill(client);
    disk_set_bandwidth(receiver, BANDWIDTH);
    arrive(client, arrival);
    scenario_add_listener("writer", write_promptly);
    fiber_sleep(SECOND);
    await_refill(client, 4 * DATA_BYTES * SECOND / BANDWIDTH);
    scenario_end_load(client);
    if (failures_of_receiver(client) > 0) {
        fail("disks", "the refill has outrun the disk of %s", receiver->name);
    }
    if (arrival == BY_RETURN && compared_copies_count() == 0) {
        fail("copies", "no refill has compared its keys");
    }
    disk_set_bandwidth(receiver, 0);
    check_files(client);
}

/* Such a node once held its credits back, and the senders then sent without a limit. */
void narrow_disks_pace_without_settings(struct client *client)
{
    tag = "{one}";
    receiver = host_at(2);
    struct route *routes[] = {network_route(receiver, host_at(0)),
                              network_route(host_at(0), receiver)};
    fill(client);
    client_connect_to(client, host_at(1));
    must(client, client_call(client, "CLUSTER FAILOVER")); /* so that this node sends the keys */
    fiber_sleep(LEASE);
    disk_set_bandwidth(receiver, BANDWIDTH);
    routes[0]->cuts = routes[1]->cuts = 1;
    arrive(client, BY_RESTART);
    fiber_sleep(3 * SECOND);
    if (atomic_load(&receiver->node->forwarding) != FORWARD_LATER) {
        fail("disks", "%s has the settings, so the scenario has missed its case", receiver->name);
    }
    routes[0]->cuts = routes[1]->cuts = 0;
    await_refill(client, 4 * DATA_BYTES * SECOND / BANDWIDTH);
    scenario_end_load(client);
    if (failures_of_receiver(client) > 0) {
        fail("disks", "the refill has outrun the disk of %s", receiver->name);
    }
}

static void write_much(struct client *client)
{
    while (scenario.phase == PHASE_LOAD) {
        client_connect_to(client, host_at(0));
        (void)outcome_of(client,
                         client_call(client, "SET key:%u #%d", draw_index(KEYS), VALUE_SIZE));
    }
}

/* At the pace of that disk the refill would take minutes. */
void narrow_disks_hold_up_no_refill(struct client *client)
{
    const enum disk_fault fault = world_seed() % 3 == 1 ? DISK_STALLS : DISK_FAILS_WRITES;
    receiver = host_at(2);
    fill(client);
    disk_set_bandwidth(receiver, TRICKLE);
    arrive(client, BY_RESTART);
    fiber_sleep(SECOND);
    if (world_seed() % 3 == 0) {
        scenario_add_listener("writer", write_much);
        scenario_add_listener("writer", write_much);
    } else {
        disk_misbehave(receiver, fault, HOPELESS_LIMIT + SECOND);
    }
    await_refill(client, HOPELESS_LIMIT);
    disk_set_bandwidth(receiver, 0);
    disk_misbehave(receiver, DISK_FAILS_WRITES, 0); /* ends the failures; a stall is awaited */
    scenario_end_load(client);
}
