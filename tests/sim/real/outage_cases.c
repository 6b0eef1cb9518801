/* Outages in a fixed order, for what the random ones of outages.c seldom reach. */
#include "tests/sim/real/healing.h"
#include "tests/sim/real/journals.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/outage_steps.h"
#include "tests/sim/real/outages.h"
#include "tests/sim/real/scenario.h"

#include <stdio.h>
#include <string.h>

void outages_set_up_three_nodes(void)
{
    scenario = (struct scenario){
        .node_count = 3, .copies = 1, .threads = 1, .pause_max = MS, .persist = PERSIST_EVERYSEC};
}

static void save(struct client *client)
{
    const uint64_t sent = world_now();
    client_connect_to(client, host_at(0));
    must(client, client_call(client, "SAVE"));
    promises_saved(sent);
}

static void cycle_all_power(void)
{
    for (unsigned i = 0; i < scenario.node_count; i++) {
        outages_crash(host_at(i), POWER_FAILS);
    }
    outages_start_nodes();
}

static void lose_all_power(struct client *client)
{
    cycle_all_power();
    outages_heal(client);
}

/* Under load, one node hears of a cut late. It is the last one before the power fails, twice. */
void outages_after_a_late_cut(struct client *client)
{
    struct route *route = network_route(host_at(0), host_at(2));
    outages_begin();
    if (chance(0.5)) {
        outages_stop_all();
        outages_start_nodes();
        outages_heal(client);
    }
    fiber_sleep(100 * MS); /* so that the next cut begins at once */
    route->delay = 5 * MS;
    journals_start(client);
    fiber_sleep(5 * MS);
    save(client);
    route->delay = 0;
    fiber_sleep(draw(0, 30 * MS));
    scenario.phase = PHASE_SETTLING;
    lose_all_power(client);
    journals_check(client);
    lose_all_power(client);
    scenario_end_load(client);
    journals_check(client);
}

/* What a stop had saved was once lost, if the next run could write nothing and then crashed. */
void outages_after_a_start_on_a_bad_disk(struct client *client)
{
    outages_begin();
    journals_start(client);
    fiber_sleep(20 * MS);
    scenario.phase = PHASE_SETTLING;
    outages_stop_all();
    outages_start_nodes();
    outages_trouble_disk(host_at(2), DISK_FAILS_WRITES, 3 * SECOND);
    healing_await(client);
    lose_all_power(client);
    scenario_end_load(client);
    journals_check(client);
}

/* SAVE once succeeded without the slots of a node that was away, and still had them in memory. */
void outages_after_a_partial_save(struct client *client)
{
    outages_begin();
    journals_start(client);
    fiber_sleep(20 * MS);
    scenario.phase = PHASE_SETTLING;
    promises_trouble();
    for (struct fiber *at = host_at(2)->process->threads; at != NULL; at = at->next_thread) {
        fiber_freeze(at, 10 * SECOND);
    }
    outages_allow_errors();
    const uint64_t sent = world_now();
    if (client_connect_to(client, host_at(0)) && outages_request_succeeds(client, "SAVE")) {
        promises_saved(sent);
    }
    lose_all_power(client);
    scenario_end_load(client);
    journals_check(client);
}

/* The files of a running node are removed. SAVE must fail until they are written again. */
void outages_after_files_were_removed(struct client *client)
{
    outages_begin();
    journals_start(client);
    save(client);
    scenario.phase = PHASE_SETTLING;
    fiber_sleep(draw(0, 3 * LEASE));
    outages_allow_errors();
    disk_remove_files(scenario_any_host(), chance(0.5));
    const uint64_t sent = world_now();
    while (!outages_request_succeeds(client, "SAVE")) {
        if (world_now() > sent + DISK_RETRY_LIMIT) {
            fail("healing", "removed files are not written again");
        }
        fiber_sleep(LEASE / 3);
    }
    promises_saved(sent);
    lose_all_power(client);
    scenario_end_load(client);
    journals_check(client);
}

void outages_set_up_without_acks(void)
{
    outages_set_up_three_nodes();
    scenario.copies = 2;
    APPEND(scenario.options, "--acks primary ");
}

/* Only the replicas can save what node 1 has acknowledged, and one of them gets it late. */
void outages_after_a_slow_replica(struct client *client)
{
    struct route *route = network_route(host_at(1), host_at(2));
    outages_begin();
    client_connect_to(client, host_at(1));
    must(client, client_call(client, "CLUSTER FAILOVER"));
    fiber_sleep(LEASE);
    outages_trouble_disk(host_at(1), DISK_IS_FULL, SECOND);
    journals_start(client);
    fiber_sleep(20 * MS);
    route->delay = LEASE / 2;
    fiber_sleep(20 * MS);
    scenario.phase = PHASE_SETTLING;
    save(client);
    route->delay = 0;
    lose_all_power(client);
    scenario_end_load(client);
    journals_check(client);
}

void outages_set_up_two_copies(void)
{
    outages_set_up_three_nodes();
    scenario.copies = 2;
    scenario.persist = chance(0.5) ? PERSIST_SNAPSHOT : PERSIST_EVERYSEC;
}

static void set_apart(struct host *host, bool is_apart)
{
    for (unsigned i = 0; i < scenario.node_count; i++) {
        if (host_at(i) != host) {
            network_route(host, host_at(i))->cuts = is_apart;
            network_route(host_at(i), host)->cuts = is_apart;
        }
    }
}

/* Node 1 alone has saved some slots, and is cut off when their last owner crashes. It runs on, so
 * it does not read its files. */
void outages_after_the_saver_was_cut_off(struct client *client)
{
    outages_begin();
    journals_start(client);
    save(client);
    outages_trouble_disk(host_at(2), DISK_FAILS_WRITES, 4 * SECOND);
    fiber_sleep(20 * MS);
    scenario.phase = PHASE_SETTLING;
    save(client);
    promises_trouble();
    set_apart(host_at(1), true);
    fiber_sleep(3 * LEASE);
    outages_crash(host_at(2), POWER_FAILS);
    if (chance(0.5)) {
        outages_crash(host_at(0), POWER_FAILS);
    }
    const bool returns_first = chance(0.5);
    set_apart(host_at(1), !returns_first);
    fiber_sleep(draw(0, 3 * LEASE));
    outages_start_nodes();
    fiber_sleep(draw(0, 3 * LEASE));
    set_apart(host_at(1), false);
    outages_await_end_of_disk_faults();
    client_close(client);
    healing_await(client);
    scenario_end_load(client);
    journals_check(client);
}

void outages_set_up_two_logs(void)
{
    outages_set_up_two_copies();
    scenario.persist = PERSIST_EVERYSEC;
}

/* Only node 2 has the last writes of some slots, and can claim nothing after the start. Node 0 gets
 * them from it. The other slots once went back to a cut before the stop. */
void outages_after_a_refill_from_a_bad_disk(struct client *client)
{
    static const unsigned order[] = {0, 2, 1};
    outages_begin();
    journals_start(client);
    for (size_t i = 0; i < COUNT_OF(order); i++) {
        fiber_sleep(20 * MS);
        outages_ask_to_stop(host_at(order[i]));
        outages_must_stop();
    }
    scenario.phase = PHASE_SETTLING;
    outages_start_nodes();
    outages_trouble_disk(host_at(2), DISK_FAILS_WRITES, 3 * SECOND);
    fiber_sleep(draw(LEASE, 3 * LEASE));
    lose_all_power(client);
    scenario_end_load(client);
    journals_check(client);
}

void outages_set_up_always(void)
{
    outages_set_up_two_copies();
    scenario.persist = PERSIST_ALWAYS;
    APPEND(scenario.options, "--memory 8mb "); /* so that every slot is large */
}

/* The refill of a large slot goes on only when its beginning is acknowledged, which needs the disk.
 * That fails before any slot is whole, so no write waits for the node, and nobody accuses it. */
void outages_after_a_refill_to_a_bad_disk(struct client *client)
{
    outages_begin();
    client_connect_to(client, host_at(0));
    for (unsigned i = 0; i < 600; i++) {
        must(client, client_call(client, "SET large:%u #8000", i));
    }
    outages_crash(host_at(2), IS_KILLED);
    network_route(host_at(2), host_at(0))->delay = 10 * MS;
    network_route(host_at(2), host_at(1))->delay = 10 * MS;
    outages_start_nodes();
    while (strstr(must(client, client_call(client, "CLUSTER INFO"))->text, "nodes_syncing:0") !=
           NULL) {
        fiber_sleep(MS);
    }
    fiber_sleep(draw(0, 40 * MS));
    outages_trouble_disk(host_at(2), DISK_FAILS_WRITES, LEASE);
    journals_start(client);
    outages_heal(client);
    lose_all_power(client);
    scenario_end_load(client);
    journals_check(client);
}

void outages_set_up_small_nodes(void)
{
    outages_set_up_always();
    APPEND(scenario.options, "--memory 3mb ");
}

/* Each number in the list is followed by 8000 bytes. The first number may have been replaced. */
static void check_large_list(struct client *client, const unsigned *pushed, unsigned count)
{
    if (must(client, client_call(client, "LLEN large"))->number != 2 * (int64_t)count) {
        fail("promises", "the large slot has lost acknowledged writes");
    }
    for (unsigned i = 0; i < 2 * count; i++) {
        const struct reply *value = must(client, client_call(client, "LINDEX large %u", i));
        const size_t padding = strspn(value->text, "x");
        bool is_right;
        if (i % 2 == 1) {
            is_right = padding == 8000;
        } else if (padding == 0) {
            is_right = value->number == pushed[i / 2];
        } else {
            is_right = i == 0 && padding == 30000;
        }
        if (!is_right) {
            fail("promises", "value %u of the large slot is wrong", i);
        }
    }
}

/* The power fails while only one owner's disk has a write. The refill of that slot needs room for a
 * second copy, in a node that is full and cannot be taken out. */
void outages_with_a_large_slot(struct client *client)
{
    outages_begin();
    client_connect_to(client, host_at(0));
    must(client, client_call(client, "TORC.GROUP ADD large KEEP PREFIXES large"));
    unsigned pushed[800 / 16];
    unsigned count = 0;
    for (unsigned i = 0; i < 800; i++) {
        if (i % 16 != 0) {
            (void)client_call(client, "SET filler:%u #8000", i);
        } else if (outcome_of(client, client_call(client, "RPUSH large %u #8000", i)) ==
                   OUTCOME_DONE) {
            pushed[count++] = i;
        }
    }
    outages_trouble_disk(scenario_any_host(), DISK_STALLS, 100 * MS);
    client_queue(client, "LSET large 0 #30000");
    client_send(client);
    fiber_sleep(50 * MS);
    client_close(client);
    cycle_all_power();
    fiber_sleep(draw(0, 3 * LEASE));
    if (chance(0.7)) { /* perhaps the sender, after the receiver has given its copy up */
        outages_crash(scenario_any_host(), POWER_FAILS);
        fiber_sleep(draw(0, 3 * LEASE));
        outages_start_nodes();
    }
    outages_heal(client);
    client_connect(client);
    check_large_list(client, pushed, count);
    scenario_end_load(client);
}

static void *rejoin_soon(void *host)
{
    fiber_sleep(5 * MS);
    set_apart(host, false);
    return NULL;
}

/* SAVE goes to a node that has missed the last cut, and the writes after it. */
void outages_after_a_save_at_a_late_node(struct client *client)
{
    outages_begin();
    journals_start(client);
    promises_trouble();
    set_apart(host_at(2), true);
    fiber_sleep(3 * LEASE);
    save(client);
    fiber_sleep(20 * MS);
    scenario.phase = PHASE_SETTLING;
    fiber_sleep(20 * MS);
    const uint64_t sent = world_now();
    client_connect_to(client, host_at(2));
    struct fiber *rejoining = fiber_start(NULL, "fault", rejoin_soon, host_at(2));
    must(client, client_call(client, "SAVE"));
    fiber_join(rejoining);
    promises_saved(sent);
    lose_all_power(client);
    scenario_end_load(client);
    journals_check(client);
}

/* A node whose view is old must not say that a proposal is granted already. */
void outages_with_proposals_at_a_late_node(struct client *client)
{
    static const char *const proposals[][2] = {
        {"TORC.GROUP ADD late PREFIXES late:", "TORC.GROUP REMOVE late"},
        {"CONFIG SET persist everysec", "CONFIG SET persist off"},
        {"CONFIG SET persist off", "CONFIG SET persist always"}};
    const char *const *pair = proposals[draw_index(COUNT_OF(proposals))];
    client_connect_to(client, host_at(2));
    must(client, client_call(client, "%s", pair[1]));
    fiber_sleep(LEASE);
    set_apart(host_at(2), true);
    fiber_sleep(3 * LEASE);
    client_connect_to(client, host_at(0));
    must(client, client_call(client, "%s", pair[0]));
    client_connect_to(client, host_at(2));
    const struct reply *reply = client_call(client, "%s", pair[1]);
    if (reply != NULL && reply->type != REPLY_FAILURE) {
        fail("errors", "a node that is cut off has granted %s", pair[1]);
    }
    reply = client_call(client, "WAITAOF 1 0 1");
    if (reply != NULL && strstr(reply->text, "disabled") != NULL) {
        fail("errors", "a node that is cut off says that there is no log");
    }
    set_apart(host_at(2), false);
    client_close(client);
    healing_await(client);
}
