#include "tests/sim/real/fetches.h"

#include "node/core/node.h"
#include "ring/slot.h"
#include "tests/sim/real/compared_copies.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/journals.h"
#include "tests/sim/real/outage_steps.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define KEYS 1500
#define VALUE_SIZE 4000
#define SLOT_BYTES ((uint64_t)KEYS * VALUE_SIZE) /* three times the longest queue of a log */
#define KEYS_PER_SAVE 250                        /* more could overflow that queue */
#define BANDWIDTH 5000000                        /* of a slow disk, in bytes a second */
#define STALL (LEASE / 3)                        /* too short for a failover */
#define TRAVELLING_PERCENT_MAX 10
#define FETCH_LIMIT (15 * SECOND)

/* By the ring, for the large slot. */
static struct host *primary, *replica, *bystander;

static void set_up(enum persist_mode mode)
{
    scenario = (struct scenario){.node_count = 3, .copies = 2, .pause_max = LEASE, .persist = mode};
}

void fetches_set_up_always(void)
{
    set_up(PERSIST_ALWAYS);
}

void fetches_set_up_without_acks(void)
{
    set_up(PERSIST_ALWAYS);
    APPEND(scenario.options, "--acks primary ");
}

void fetches_set_up_logs(void)
{
    set_up(PERSIST_EVERYSEC);
}

/* ---- the large slot ---- */

static uint16_t large_slot(void)
{
    return slot_of_key(bytes_of("large"));
}

static void find_roles(void)
{
    const struct view *view = host_at(0)->node->view;
    uint16_t owners[COPIES_MAX];
    (void)view_owners(view, large_slot(), owners);
    for (unsigned i = 0; i < scenario.node_count; i++) {
        const int index = view_find(view, &host_at(i)->node->id);
        if (index == owners[0]) {
            primary = host_at(i);
        } else if (index == owners[1]) {
            replica = host_at(i);
        } else {
            bystander = host_at(i);
        }
    }
}

static void fill(struct client *client)
{
    outages_begin();
    find_roles();
    client_connect_to(client, primary);
    for (unsigned i = 0; i < KEYS; i++) {
        must(client, client_call(client, "SET {large}:%u #%d", i, VALUE_SIZE));
        if ((i + 1) % KEYS_PER_SAVE == 0) {
            must(client, client_call(client, "SAVE"));
        }
    }
}

static size_t count_keys(struct client *client)
{
    client_connect(client);
    return must(client, client_call(client, "KEYS {large}:*"))->count;
}

static long info_field(struct client *client, struct host *host, const char *name)
{
    client_connect_to(client, host);
    const char *text = must(client, client_call(client, "INFO"))->text;
    return strtol(strstr(text, name) + strlen(name), NULL, 10);
}

/* ---- steps ---- */

static void cut_power(struct client *client)
{
    client_close(client);
    for (unsigned i = 0; i < scenario.node_count; i++) {
        outages_crash(host_at(i), POWER_FAILS);
    }
    outages_await_end_of_disk_faults();
}

static void start(struct host *host)
{
    promises_node_starts(host);
    scenario_start_node(host);
}

/* Until so many fetches of the large slot have begun, and so many have been sent in full. */
static void await_fetches(unsigned begun, unsigned ended)
{
    for (const uint64_t until = world_now() + FETCH_LIMIT;; fiber_sleep(MS)) {
        const struct fetch_counts counts = compared_copies_fetches(large_slot());
        if (counts.begun >= begun && counts.ended >= ended) {
            return;
        }
        if (world_now() > until) {
            fail("healing", "%u fetches have begun, and %u have ended", counts.begun, counts.ended);
        }
    }
}

static void expect_only_differences(void)
{
    const uint64_t percent = 100 * compared_copies_fetches(large_slot()).bytes / SLOT_BYTES;
    if (percent >= TRAVELLING_PERCENT_MAX) {
        fail("copies", "%llu %% of the large slot have travelled", (unsigned long long)percent);
    }
}

static void expect_last_write(struct client *client)
{
    client_connect(client);
    if (must(client, client_call(client, "EXISTS {large}last"))->number != 1) {
        fail("promises", "the large slot lacks a write that was on a disk");
    }
}

/* ---- a disk was slower ---- */

static void overwrite(struct client *client)
{
    (void)outcome_of(client,
                     client_call(client, "SET {large}:%u #%u", draw_index(KEYS), VALUE_SIZE + 1));
}

void fetches_after_a_power_cut(struct client *client)
{
    fill(client);
    journals_start(client);
    scenario_add_client("large", overwrite);
    fiber_sleep(draw(0, 2 * LEASE));
    outages_trouble_disk(primary, DISK_STALLS, STALL);
    fiber_sleep(STALL / 4);
    client_queue(client, "SET {large}last 1");
    client_send(client);
    fiber_sleep(STALL * 2 / 3);
    cut_power(client);

    disk_set_bandwidth(primary, BANDWIDTH);
    start(primary);
    start(replica);
    if (world_seed() % 2 == 0) {
        await_fetches(1, 0);
        fiber_sleep(draw(0, SECOND));
    }
    start(bystander);
    await_fetches(1, 1);
    disk_set_bandwidth(primary, 0);
    outages_heal(client);
    expect_only_differences();
    scenario_end_load(client);
    journals_check(client);

    /* The primary's files alone must have the keys that it has kept, and those that have come. */
    cut_power(client);
    disk_remove_files(replica, true);
    outages_start_nodes();
    outages_heal(client);
    expect_last_write(client);
    if (count_keys(client) != KEYS) {
        fail("promises", "the files of %s lack keys of the large slot", primary->name);
    }
}

void fetches_of_acknowledged_writes(struct client *client)
{
    fill(client);
    client_connect_to(client, replica);
    must(client, client_call(client, "CLUSTER FAILOVER"));
    fiber_sleep(LEASE);
    outages_trouble_disk(primary, DISK_STALLS, STALL);
    must(client, client_call(client, "SET {large}last 1"));
    cut_power(client);
    start(replica);
    start(primary);
    outages_start_nodes();
    outages_heal(client);
    expect_last_write(client);
    await_fetches(1, 1);
    expect_only_differences();
    scenario_end_load(client);
}

/* ---- the replica has less memory ---- */

static void restart_with_a_smaller_replica(struct client *client)
{
    const long limit = info_field(client, replica, "used_memory:") / 100 * (long)draw(80, 95);
    cut_power(client);
    disk_set_bandwidth(primary, BANDWIDTH);
    start(primary);
    start(bystander);
    const size_t size = strlen(scenario.options);
    APPEND(scenario.options, " --memory %ld", limit);
    start(replica);
    scenario.options[size] = '\0';
}

void fetches_of_a_thinned_slot(struct client *client)
{
    fill(client);
    restart_with_a_smaller_replica(client);
    await_fetches(1, 1);
    outages_heal(client);
    expect_only_differences();
    if (info_field(client, primary, "disk_failures:") > 0) {
        fail("disks", "the fetch has outrun the disk of %s", primary->name);
    }
    disk_set_bandwidth(primary, 0);
    healing_check(client);
    scenario_end_load(client);
}

void fetches_to_a_hanging_disk(struct client *client)
{
    fill(client);
    restart_with_a_smaller_replica(client);
    await_fetches(1, 0);
    outages_trouble_disk(primary, DISK_STALLS, FETCH_LIMIT + SECOND);
    await_fetches(1, 1);
    disk_set_bandwidth(primary, 0);
    outages_heal(client);
    healing_check(client);
    scenario_end_load(client);
}
