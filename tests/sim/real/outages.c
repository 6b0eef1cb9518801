#include "tests/sim/real/outages.h"

#include "node/core/node.h"
#include "ring/membership/ring_proposal.h"
#include "tests/sim/real/disk.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/groups.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/journals.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/older_files.h"
#include "tests/sim/real/outage_steps.h"
#include "tests/sim/real/pinning.h"

#include <stdio.h>
#include <string.h>

#define LEAVE_TIMEOUT_S 3
#define STOP_LIMIT (3 * LEAVE_TIMEOUT_S * SECOND)
#define TROUBLES_MAX 2 /* before one outage */
#define DAMAGE_PATIENCE (4 * SECOND)

static struct {
    bool changes_mode, has_damage, has_shrunk, has_older_files;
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
    scenario_choose_level();
}

/* ---- the operator ---- */

void outages_allow_errors(void)
{
    outages.calm_since = NEVER;
}

bool outages_request_succeeds(struct client *client, const char *request)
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
    if (outages_request_succeeds(client, request)) {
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
               outages_request_succeeds(client, "SAVE")) {
        promises_saved(sent);
    }
    fiber_wait(draw(0, scenario.pause_max));
}

/* ---- nodes end and start ---- */

void outages_crash(struct host *host, enum ending ending)
{
    const bool has_run = host_runs(host);
    trace("fault: %s %s", host->name, ending == POWER_FAILS ? "loses power" : "is killed");
    host_kill(host, ending == POWER_FAILS);
    if (has_run) {
        promises_node_ends(host, false);
    }
    outages.is_stopping[host->index] = false;
}

void outages_ask_to_stop(struct host *host)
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

void outages_must_stop(void)
{
    if (!await_stops(STOP_LIMIT)) {
        hosts_show_waiting_threads();
        fail("healing", "a node does not stop");
    }
}

void outages_stop_all(void)
{
    for (unsigned i = 0; i < scenario.node_count; i++) {
        outages_ask_to_stop(host_at(i));
    }
    outages_must_stop();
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
        outages_ask_to_stop(hosts[i]);
        if (one_by_one) {
            outages_must_stop();
            fiber_sleep(draw(0, chance(0.5) ? MS : 2 * LEASE));
        } else {
            (void)await_stops(draw(0, 2 * MS));
        }
    }
    const bool is_cut_short = chance(0.2) && !await_stops(draw(0, chance(0.5) ? 20 * MS : LEASE));
    if (!is_cut_short) {
        outages_must_stop();
    }
    for (size_t i = 0; i < count && (is_cut_short || chance(0.7)); i++) {
        outages_crash(hosts[i], POWER_FAILS);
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
        outages_crash(hosts[i], chance(0.8) ? POWER_FAILS : IS_KILLED);
        fiber_sleep(one_by_one ? draw(0, 2 * LEASE) : draw(0, 1) * draw(0, 2 * MS));
    }
}

void outages_start_nodes(void)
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

void outages_trouble_disk(struct host *host, enum disk_fault fault, uint64_t time)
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
                outages_trouble_disk(host_at(i), fault, time);
            }
        }
    } else if (choice < 7) {
        end_nodes(false);
        if (chance(0.6)) {
            outages_start_nodes();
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
    /* If one node has all slots and the others' disks lag, only its files know of the last cut. */
    const bool others_lag = outages.disk_has_failed || journals.relies_on_one_disk;
    const bool is_sole_witness =
        others_lag && scenario.copies > 1 &&
        (scenario.node_count <= scenario.copies || outages.well_node_count <= scenario.copies);
    if (outages.has_damage && outages.damaged == NULL && !host_runs(host) && !is_sole_witness) {
        outages_crash(host, POWER_FAILS);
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

void outages_await_end_of_disk_faults(void)
{
    for (unsigned i = 0; i < scenario.node_count; i++) {
        if (world_now() < outages.disk_ill_until[i]) {
            fiber_sleep(outages.disk_ill_until[i] - world_now());
        }
    }
}

void outages_heal(struct client *client)
{
    outages_await_end_of_disk_faults();
    client_close(client);
    const bool is_whole = healing_succeeds(client, DAMAGE_PATIENCE);
    if (!is_whole && damage_is_named()) {
        outages_stop_all();
        if (outages.damaged != NULL) {
            disk_repair(outages.damaged);
        }
        outages.damaged = NULL;
        outages_start_nodes();
    }
    if (!is_whole) {
        healing_await(client);
    }
    await_disks(client);
    promises_all_well();
    outages.calm_since = world_now();
}

/* ---- the run ---- */

static void await_troubles(struct fiber *troubles[TROUBLES_MAX])
{
    for (size_t i = 0; i < TROUBLES_MAX; i++) {
        if (troubles[i] != NULL) {
            fiber_join(troubles[i]);
            troubles[i] = NULL;
        }
    }
}

/* All nodes end, and then start from the files of an older release. */
static void start_from_older_files(void)
{
    end_nodes(true);
    for (unsigned i = 0; i < scenario.node_count; i++) {
        outages_crash(host_at(i), POWER_FAILS);
    }
    older_files_lower_level();
    outages_start_nodes();
}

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
    if (scenario.changes_pins && chance(0.7)) {
        pinning_propose(scenario_any_host());
        fiber_sleep(draw(0, chance(0.5) ? 50 * MS : LEASE));
    }
    if (outages.has_older_files) {
        await_troubles(troubles);
        start_from_older_files();
    }
    for (unsigned i = outages.has_older_files ? 1 : 0; i == 0 || (i < 3 && chance(0.3)); i++) {
        fiber_sleep(i == 0 ? 0 : draw(0, 3 * LEASE)); /* into the recovery */
        end_nodes(chance(0.8));
        damage_a_file();
        outages_start_nodes();
    }
    await_troubles(troubles);
    outages_heal(client);
    journals_check(client);
}

void outages_begin(void)
{
    promises_ask_for_mode(scenario.persist);
    promises_get_mode();
    promises_all_well();
}

void outages_play(struct client *client)
{
    outages_begin();
    journals_start(client);
    if (scenario.changes_pins) {
        pinning_pin_some(client);
    }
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

void outages_set_up_one_node(void)
{
    outages_set_up();
    scenario.node_count = 1;
    scenario.persist = PERSIST_ALWAYS;
    outages.changes_mode = false;
    outages.has_damage = true;
}

void outages_set_up_pins(void)
{
    outages_set_up();
    scenario.node_count = (unsigned)draw(3, 4);
    scenario.changes_pins = true;
}

void outages_set_up_older_files(void)
{
    outages_set_up();
    scenario.has_groups = false; /* lower levels cannot express all of their steps */
    outages.has_older_files = true;
}

void outages_set_up_changing_modes(void)
{
    outages_set_up();
    scenario.node_count = (unsigned)draw(1, 2);
    scenario.has_large_values = false;
    outages.changes_mode = true;
}
