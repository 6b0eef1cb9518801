#include "tests/sim/real/outages.h"

#include "node/core/node.h"
#include "ring/membership/ring_proposal.h"
#include "tests/sim/real/disk.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/groups.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/journals.h"
#include "tests/sim/real/network.h"

#include <stdio.h>
#include <string.h>

#define LEAVE_TIMEOUT_S 3
#define STOP_LIMIT (3 * LEAVE_TIMEOUT_S * SECOND)
#define TROUBLES_MAX 2 /* before one outage */
#define DISK_RETRY_LIMIT (10 * SECOND)
#define DAMAGE_PATIENCE (4 * SECOND)

enum ending { POWER_FAILS, IS_KILLED, STOPS };

static struct {
    bool changes_mode, has_damage, has_shrunk;
    uint64_t calm_since; /* NEVER = a fault is under way */
    uint64_t disk_ill_until[NODE_HOSTS];
    bool is_stopping[NODE_HOSTS];
    struct host *damaged;
    bool disk_has_failed;     /* since all was well, */
    unsigned well_node_count; /* with so many nodes */
} outages;

void outages_set_up(void)
{
    static const unsigned node_counts[] = {1, 1, 2, 3, 3, 3, 3, 4};
    scenario =
        (struct scenario){.node_count = node_counts[draw_index(COUNT_OF(node_counts))],
                          .copies = chance(0.5) ? 2 : (unsigned)draw(1, 3),
                          .pause_max = draw(100 * MS, 600 * MS),
                          .has_groups = chance(0.1),
                          .has_scripts = chance(0.1),
                          .persist = (enum persist_mode)draw(PERSIST_SNAPSHOT, PERSIST_ALWAYS)};
    outages.changes_mode = chance(0.2);
    outages.has_damage = chance(0.15);
    scenario.has_large_values = !outages.changes_mode && chance(0.05); /* they must stay */
    APPEND(scenario.options, "--leave-timeout %d ", LEAVE_TIMEOUT_S);
}

/* ---- the operator ---- */

static bool succeeds(struct client *client, const char *request)
{
    const uint64_t sent = world_now();
    const struct reply *reply = client_call(client, "%s", request);
    const bool is_done = reply != NULL && reply->type != REPLY_FAILURE;
    if (!is_done && reply != NULL && outages.calm_since < sent && promises_mode() != PERSIST_OFF) {
        fail("errors", "with no fault, %s gets: %s", request, reply->text);
    }
    return is_done;
}

static void change_mode(struct client *client, enum persist_mode mode)
{
    char request[64] = "";
    APPEND(request, "CONFIG SET persist %s", persist_mode_name(mode));
    const uint64_t sent = world_now();
    const bool was_always = promises_mode() == PERSIST_ALWAYS;
    promises_ask_for_mode(mode);
    if (succeeds(client, request)) {
        promises_get_mode();
        if (was_always && outages.calm_since < sent && mode != PERSIST_ALWAYS) {
            promises_saved(sent); /* what was acknowledged stays safe */
        }
    }
}

static void operate(struct client *client)
{
    const uint64_t sent = world_now();
    if (outages.changes_mode && (promises_mode() == PERSIST_OFF || chance(0.2))) {
        change_mode(client, (enum persist_mode)draw(PERSIST_OFF, PERSIST_ALWAYS));
    } else if (chance(0.2)) {
        (void)client_call(client, chance(0.5) ? "BGSAVE" : "BGREWRITEAOF");
    } else if (chance(scenario.persist == PERSIST_SNAPSHOT ? 0.7 : 0.2) &&
               succeeds(client, "SAVE")) {
        promises_saved(sent);
    }
    fiber_wait(draw(0, scenario.pause_max));
}

/* ---- nodes end and start ---- */

static void crash(struct host *host, enum ending ending)
{
    const bool has_run = host_runs(host);
    trace("fault: %s %s", host->name, ending == POWER_FAILS ? "loses power" : "is killed");
    host_kill(host, ending == POWER_FAILS);
    if (has_run) {
        promises_node_ends(host, false);
    }
    outages.is_stopping[host->index] = false;
}

static void ask_to_stop(struct host *host)
{
    if (host_runs(host)) {
        trace("fault: %s is told to stop", host->name);
        outages.is_stopping[host->index] = true;
        host->may_fail = world_now() < outages.disk_ill_until[host->index];
        host_ask_to_stop(host);
    }
}

/* True if all that were told to stop have done so within that time. */
static bool await_stops(uint64_t time)
{
    for (const uint64_t until = world_now() + time;; fiber_sleep(MS)) {
        bool any_runs = false;
        for (unsigned i = 0; i < scenario.node_count; i++) {
            if (outages.is_stopping[i] && !host_runs(host_at(i))) {
                outages.is_stopping[i] = false;
                promises_node_ends(host_at(i), !host_at(i)->may_fail);
            }
            any_runs = any_runs || outages.is_stopping[i];
        }
        if (!any_runs || world_now() >= until) {
            return !any_runs;
        }
    }
}

static void must_stop(void)
{
    if (!await_stops(STOP_LIMIT)) {
        hosts_show_waiting_threads();
        fail("healing", "a node does not stop");
    }
}

static void stop_all(void)
{
    for (unsigned i = 0; i < scenario.node_count; i++) {
        ask_to_stop(host_at(i));
    }
    must_stop();
}

/* Each node once, beginning anywhere, or only some of them. */
static size_t choose_hosts(struct host **hosts, bool all)
{
    for (unsigned i = 0; i < scenario.node_count; i++) {
        const unsigned other = draw_index(i + 1);
        hosts[i] = i == other ? NULL : hosts[other];
        hosts[other] = host_at(i);
    }
    return all ? scenario.node_count : draw(1, scenario.node_count);
}

static void stop_nodes(struct host **hosts, size_t count)
{
    const bool one_by_one = chance(0.4);
    for (size_t i = 0; i < count; i++) {
        ask_to_stop(hosts[i]);
        if (one_by_one) {
            must_stop();
            fiber_sleep(draw(0, chance(0.5) ? MS : 2 * LEASE));
        } else {
            (void)await_stops(draw(0, 2 * MS));
        }
    }
    const bool is_cut_short = chance(0.2) && !await_stops(draw(0, chance(0.5) ? 20 * MS : LEASE));
    if (!is_cut_short) {
        must_stop();
    }
    for (size_t i = 0; i < count && (is_cut_short || chance(0.7)); i++) {
        crash(hosts[i], POWER_FAILS);
    }
}

static void end_nodes(bool all)
{
    struct host *hosts[NODE_HOSTS] = {0};
    const size_t count = choose_hosts(hosts, all);
    const bool one_by_one = chance(0.15);
    outages.calm_since = NEVER;
    scenario_await_burst();
    if (chance(0.3)) {
        stop_nodes(hosts, count);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        crash(hosts[i], chance(0.8) ? POWER_FAILS : IS_KILLED);
        fiber_sleep(one_by_one ? draw(0, 2 * LEASE) : draw(0, 1) * draw(0, 2 * MS));
    }
}

static void start_nodes(void)
{
    struct host *hosts[NODE_HOSTS] = {0};
    const size_t count = choose_hosts(hosts, true);
    for (size_t i = 0; i < count; i++) {
        if (!host_runs(hosts[i])) {
            fiber_sleep(draw(MS, chance(0.85) ? 20 * MS : 4 * LEASE));
            promises_node_starts(hosts[i]);
            scenario_start_node(hosts[i]);
        }
    }
}

/* ---- what else goes wrong ---- */

static void trouble_disk(struct host *host, enum disk_fault fault, uint64_t time)
{
    promises_trouble();
    outages.disk_has_failed = true;
    outages.disk_ill_until[host->index] = world_now() + time;
    disk_misbehave(host, fault, time);
}

static void *disturb(void *argument)
{
    faults_disturb(argument);
    return NULL;
}

/* Nodes that have stopped in turn get their weights back a while after they are up again. */
static bool may_be_removed(const struct host *host)
{
    const struct view *view = host->node->view;
    struct ring_proposal_node node = {.id = host->node->id, .remove = true};
    const struct ring_proposal proposal = {.tag = view_ring_tag(view), .count = 1, .nodes = &node};
    return ring_proposal_check(&proposal, view) == 0;
}

/* The last node is removed, and its disk goes with it. */
static void remove_node(struct client *client)
{
    struct host *host = host_at(scenario.node_count - 1);
    for (const uint64_t until = world_now() + STOP_LIMIT; !may_be_removed(host); fiber_sleep(MS)) {
        if (world_now() > until) {
            fail("healing", "only %s has a weight", host->name);
        }
    }
    trace("fault: %s is removed", host->name);
    client_connect_to(client, host);
    const char *id = must(client, client_call(client, "CLUSTER MYID"))->text;
    host->may_end = host->may_fail = true;
    must(client, client_call(client, "TORC.RING CHANGE %016llx %s REMOVE",
                             (unsigned long long)view_ring_tag(host->node->view), id));
    for (const uint64_t until = world_now() + STOP_LIMIT; host_runs(host); fiber_sleep(MS)) {
        if (world_now() > until) {
            fail("healing", "%s is not removed", host->name);
        }
    }
    scenario.node_count--;
    outages.has_shrunk = true;
    promises_node_is_removed();
}

/* Returns the fiber on which it goes on, or NULL. */
static struct fiber *begin_trouble(struct client *client)
{
    struct host *host = scenario_any_host();
    const unsigned choice = draw_index(10);
    const bool may_resize = outages.calm_since != NEVER && !outages.has_shrunk;
    outages.calm_since = NEVER;
    if (choice == 0 && may_resize && scenario.node_count > 1 && outages.damaged == NULL) {
        remove_node(client);
    } else if (choice < 3 && may_resize && scenario.node_count < NODE_HOSTS - 1) {
        trace("fault: a node joins");
        scenario_start_node(host_at(scenario.node_count++));
    } else if (choice < 5 && world_now() > outages.disk_ill_until[host->index]) {
        const enum disk_fault fault = (enum disk_fault)draw_index(DISK_FAULTS);
        const uint64_t time = draw(MS, 6 * LEASE);
        for (unsigned i = 0, all = chance(0.3); i < scenario.node_count; i++) {
            if (host_at(i) == host ||
                (all && host_runs(host_at(i)) && world_now() > outages.disk_ill_until[i])) {
                trouble_disk(host_at(i), fault, time);
            }
        }
    } else if (choice < 7) {
        end_nodes(false);
        if (chance(0.6)) {
            start_nodes();
        }
    } else if (scenario.node_count > 1) {
        promises_trouble();
        return fiber_start(NULL, "fault", disturb, host);
    }
    return NULL;
}

static void damage_a_file(void)
{
    struct host *host = host_at(draw_index(scenario.node_count));
    /* If one node has all slots and the others' disks fail, only its files know of the last cut. */
    const bool is_sole_witness =
        outages.disk_has_failed && scenario.copies > 1 &&
        (scenario.node_count <= scenario.copies || outages.well_node_count <= scenario.copies);
    if (outages.has_damage && outages.damaged == NULL && !host_runs(host) && !is_sole_witness) {
        crash(host, POWER_FAILS);
        outages.damaged = disk_damage(host) ? host : NULL;
    }
}

/* True if a node has named a file that is damaged, or that its disk may have refused. */
static bool damage_is_named(void)
{
    bool is_named = false;
    for (unsigned i = 0; i < scenario.node_count; i++) {
        is_named = is_named || ((host_at(i) == outages.damaged || outages.disk_ill_until[i] != 0) &&
                                host_at(i)->process->has_logged_damage);
    }
    return is_named;
}

/* A node tries a disk that has failed again only now and then. */
static void await_disks(struct client *client)
{
    const uint64_t began = world_now();
    for (unsigned i = 0; i < scenario.node_count; i++) {
        while (outages.disk_ill_until[i] != 0 && client_connect_to(client, host_at(i)) &&
               strstr(must(client, client_call(client, "INFO persistence"))->text,
                      "disk_failing:1") != NULL) {
            if (world_now() > began + DISK_RETRY_LIMIT) {
                fail("healing", "%s does not use its disk again", host_at(i)->name);
            }
            fiber_sleep(LEASE / 3);
        }
    }
}

static void await_end_of_disk_faults(void)
{
    for (unsigned i = 0; i < scenario.node_count; i++) {
        if (world_now() < outages.disk_ill_until[i]) {
            fiber_sleep(outages.disk_ill_until[i] - world_now());
        }
    }
}

/* A node may wait for the operator, but only if it says why. */
static void heal(struct client *client)
{
    await_end_of_disk_faults();
    client_close(client);
    const bool is_whole = healing_succeeds(client, DAMAGE_PATIENCE);
    if (!is_whole && damage_is_named()) {
        stop_all();
        if (outages.damaged != NULL) {
            disk_repair(outages.damaged);
        }
        outages.damaged = NULL;
        start_nodes();
    }
    if (!is_whole) {
        healing_await(client);
    }
    await_disks(client);
    promises_all_well();
    outages.calm_since = world_now();
}

/* ---- the run ---- */

static void play_round(struct client *client)
{
    struct fiber *troubles[TROUBLES_MAX] = {0};
    outages.disk_has_failed = false;
    outages.well_node_count = scenario.node_count;
    /* Some last so long that everysec has promised something. */
    const bool lasts = promises_mode() == PERSIST_EVERYSEC && chance(0.3);
    fiber_sleep(lasts ? draw(2 * SECOND, 3 * SECOND) : draw(0, chance(0.3) ? 5 * MS : 2 * LEASE));
    for (size_t i = 0; i < TROUBLES_MAX && chance(0.4); i++) {
        scenario_await_burst();
        troubles[i] = begin_trouble(client);
        fiber_sleep(draw(0, chance(0.5) ? 50 * MS : 3 * LEASE));
    }
    for (unsigned i = 0; i == 0 || (i < 3 && chance(0.3)); i++) {
        fiber_sleep(i == 0 ? 0 : draw(0, 3 * LEASE)); /* into the recovery */
        end_nodes(chance(0.8));
        damage_a_file();
        start_nodes();
    }
    for (size_t i = 0; i < TROUBLES_MAX; i++) {
        if (troubles[i] != NULL) {
            fiber_join(troubles[i]);
        }
    }
    heal(client);
    journals_check(client);
}

static void begin(void)
{
    promises_ask_for_mode(scenario.persist);
    promises_get_mode();
    promises_all_well();
}

void outages_play(struct client *client)
{
    begin();
    journals_start(client);
    scenario_add_client("operator", operate);
    if (scenario.has_groups) {
        groups_start();
    }
    for (uint64_t rounds = draw(1, 3); rounds > 0; rounds--) {
        play_round(client);
    }
    scenario_end_load(client);
    journals_check(client);
}

/* ---- narrower scenarios, for what that one seldom reaches ---- */

void outages_set_up_one_node(void)
{
    outages_set_up();
    scenario.node_count = 1;
    scenario.persist = PERSIST_ALWAYS;
    outages.changes_mode = false;
    outages.has_damage = true;
}

void outages_set_up_changing_modes(void)
{
    outages_set_up();
    scenario.node_count = (unsigned)draw(1, 2);
    scenario.has_large_values = false;
    outages.changes_mode = true;
}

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
        crash(host_at(i), POWER_FAILS);
    }
    start_nodes();
}

static void lose_all_power(struct client *client)
{
    cycle_all_power();
    heal(client);
}

/* Under load, one node hears of a cut late. It is the last one before the power fails, twice. */
void outages_after_a_late_cut(struct client *client)
{
    struct route *route = network_route(host_at(0), host_at(2));
    begin();
    if (chance(0.5)) {
        stop_all();
        start_nodes();
        heal(client);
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
    begin();
    journals_start(client);
    fiber_sleep(20 * MS);
    scenario.phase = PHASE_SETTLING;
    stop_all();
    start_nodes();
    trouble_disk(host_at(2), DISK_FAILS_WRITES, 3 * SECOND);
    healing_await(client);
    lose_all_power(client);
    scenario_end_load(client);
    journals_check(client);
}

/* SAVE once succeeded without the slots of a node that was away, and still had them in memory. */
void outages_after_a_partial_save(struct client *client)
{
    begin();
    journals_start(client);
    fiber_sleep(20 * MS);
    scenario.phase = PHASE_SETTLING;
    promises_trouble();
    for (struct fiber *at = host_at(2)->process->threads; at != NULL; at = at->next_thread) {
        fiber_freeze(at, 10 * SECOND);
    }
    outages.calm_since = NEVER;
    const uint64_t sent = world_now();
    if (client_connect_to(client, host_at(0)) && succeeds(client, "SAVE")) {
        promises_saved(sent);
    }
    lose_all_power(client);
    scenario_end_load(client);
    journals_check(client);
}

/* The files of a running node are removed. SAVE must fail until they are written again. */
void outages_after_files_were_removed(struct client *client)
{
    begin();
    journals_start(client);
    save(client);
    scenario.phase = PHASE_SETTLING;
    fiber_sleep(draw(0, 3 * LEASE));
    outages.calm_since = NEVER;
    disk_remove_files(scenario_any_host(), chance(0.5));
    const uint64_t sent = world_now();
    while (!succeeds(client, "SAVE")) {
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
    begin();
    client_connect_to(client, host_at(1));
    must(client, client_call(client, "CLUSTER FAILOVER"));
    fiber_sleep(LEASE);
    trouble_disk(host_at(1), DISK_IS_FULL, SECOND);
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
    begin();
    journals_start(client);
    save(client);
    trouble_disk(host_at(2), DISK_FAILS_WRITES, 4 * SECOND);
    fiber_sleep(20 * MS);
    scenario.phase = PHASE_SETTLING;
    save(client);
    promises_trouble();
    set_apart(host_at(1), true);
    fiber_sleep(3 * LEASE);
    crash(host_at(2), POWER_FAILS);
    if (chance(0.5)) {
        crash(host_at(0), POWER_FAILS);
    }
    const bool returns_first = chance(0.5);
    set_apart(host_at(1), !returns_first);
    fiber_sleep(draw(0, 3 * LEASE));
    start_nodes();
    fiber_sleep(draw(0, 3 * LEASE));
    set_apart(host_at(1), false);
    await_end_of_disk_faults();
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
    begin();
    journals_start(client);
    for (size_t i = 0; i < COUNT_OF(order); i++) {
        fiber_sleep(20 * MS);
        ask_to_stop(host_at(order[i]));
        must_stop();
    }
    scenario.phase = PHASE_SETTLING;
    start_nodes();
    trouble_disk(host_at(2), DISK_FAILS_WRITES, 3 * SECOND);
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
    begin();
    client_connect_to(client, host_at(0));
    for (unsigned i = 0; i < 600; i++) {
        must(client, client_call(client, "SET large:%u #8000", i));
    }
    crash(host_at(2), IS_KILLED);
    network_route(host_at(2), host_at(0))->delay = 10 * MS;
    network_route(host_at(2), host_at(1))->delay = 10 * MS;
    start_nodes();
    while (strstr(must(client, client_call(client, "CLUSTER INFO"))->text, "nodes_syncing:0") !=
           NULL) {
        fiber_sleep(MS);
    }
    fiber_sleep(draw(0, 40 * MS));
    trouble_disk(host_at(2), DISK_FAILS_WRITES, LEASE);
    journals_start(client);
    heal(client);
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
        const bool is_right = i % 2 == 1     ? padding == 8000
                              : padding == 0 ? value->number == pushed[i / 2]
                                             : i == 0 && padding == 30000;
        if (!is_right) {
            fail("promises", "value %u of the large slot is wrong", i);
        }
    }
}

/* The power fails while only one owner's disk has a write. The refill of that slot needs room for a
 * second copy, in a node that is full and cannot be taken out. */
void outages_with_a_large_slot(struct client *client)
{
    begin();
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
    trouble_disk(scenario_any_host(), DISK_STALLS, 100 * MS);
    client_queue(client, "LSET large 0 #30000");
    client_send(client);
    fiber_sleep(50 * MS);
    client_close(client);
    cycle_all_power();
    fiber_sleep(draw(0, 3 * LEASE));
    if (chance(0.7)) { /* perhaps the sender, after the receiver has given its copy up */
        crash(scenario_any_host(), POWER_FAILS);
        fiber_sleep(draw(0, 3 * LEASE));
        start_nodes();
    }
    heal(client);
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
    begin();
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
