#include "tests/sim/real/power_cuts.h"

#include "node/core/node.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/journals.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/outage_steps.h"

#define LARGE_KEYS 500
#define VALUE_SIZE 4000
#define REFILL_TIME (5 * SECOND) /* of the large slot, on the narrow link */
#define BANDWIDTH (SECOND * LARGE_KEYS * VALUE_SIZE / REFILL_TIME)
#define SERVED_LIMIT (REFILL_TIME - SECOND) /* from the start of the last node */
#define HANG_TIME (3 * SECOND)
#define MARK_LIMIT (10 * SECOND)

enum mishap { LOST_FILES, OLDER_FILES, HANGING_DISK, MISHAPS };

static int64_t acknowledged_count; /* of the large slot's counter */

static enum mishap mishap_of_seed(void)
{
    return (enum mishap)(world_seed() % MISHAPS);
}

/* With everysec, missing files may have had the last cut. The start then waits for the operator. */
void power_cuts_set_up(void)
{
    scenario = (struct scenario){.node_count = (unsigned)draw(3, NODE_HOSTS),
                                 .copies = chance(0.8) ? 2 : 3,
                                 .threads = 1,
                                 .pause_max = LEASE,
                                 .persist = mishap_of_seed() == HANGING_DISK ? PERSIST_EVERYSEC
                                                                             : PERSIST_ALWAYS};
}

/* ---- what the nodes' views say ---- */

static const struct view *view_at(const struct host *host)
{
    return host_runs(host) && host->node != NULL ? host->node->view : NULL;
}

static bool is_marked(const struct host *host)
{
    const struct view *view = view_at(host);
    const int self = view == NULL ? -1 : view_find(view, &host->node->id);
    return self >= 0 && view->nodes[self].lacks_slots;
}

/* A node that has just started has the view from before, which has no recovery. */
static bool has_recovered(const struct host *host)
{
    const struct view *view = view_at(host);
    return view != NULL && view->persistence.recovery.epoch != 0 && view_serves_all_slots(view);
}

/* ---- beside a large slot ---- */

static struct host *choose_owner_of_large_slot(void)
{
    const struct view *view = view_at(host_at(0));
    uint16_t owners[COPIES_MAX];
    const size_t count = view_owners(view, slot_of_key(bytes_of("large")), owners);
    const struct node_id *id = &view->nodes[owners[draw_index(count)]].id;
    unsigned index = 0;
    while (!node_id_equal(&host_at(index)->node->id, id)) {
        index++;
    }
    return host_at(index);
}

static void save(struct client *client)
{
    const uint64_t sent = world_now();
    must(client, client_call(client, "SAVE"));
    promises_saved(sent);
}

static void fill_large_slot(struct client *client)
{
    client_connect_to(client, host_at(0));
    for (unsigned i = 0; i < LARGE_KEYS; i++) {
        must(client, client_call(client, "SET {large}:%u #%d", i, VALUE_SIZE));
        if ((i + 1) % (LARGE_KEYS / 4) == 0) { /* or the writes could overflow the log's queue */
            save(client);
        }
    }
}

static void write_to_large_slot(struct client *client)
{
    const struct reply *reply =
        client_call(client, "SET {large}:%u #%d", draw_index(LARGE_KEYS), VALUE_SIZE);
    if (outcome_of(client, reply) != OUTCOME_DONE) {
        return;
    }
    reply = client_call(client, "INCR {large}count");
    if (outcome_of(client, reply) != OUTCOME_DONE) {
        return;
    }
    if (scenario.persist == PERSIST_ALWAYS && reply->number <= acknowledged_count) {
        fail("promises", "the large slot has lost acknowledged writes");
    }
    acknowledged_count = reply->number;
}

static void check_large_slot(struct client *client)
{
    const size_t count = must(client, client_call(client, "KEYS {large}:*"))->count;
    if (count != LARGE_KEYS) {
        fail("promises", "the large slot has %zu of %d keys", count, LARGE_KEYS);
    }
    write_to_large_slot(client);
}

/* NULL gives the host its usual link back. */
static void narrow_link_to(const struct host *host, struct bottleneck *link)
{
    for (unsigned i = 0; i < scenario.node_count; i++) {
        network_route(host_at(i), host)->bottleneck = i == host->index ? NULL : link;
    }
}

static void cut_power(struct host *unlucky, enum mishap mishap)
{
    if (mishap == HANGING_DISK) {
        outages_trouble_disk(unlucky, DISK_STALLS, HANG_TIME);
        fiber_sleep(HANG_TIME - 10 * MS);
    }
    scenario_await_burst();
    for (unsigned i = 0; i < scenario.node_count; i++) {
        outages_crash(host_at(i), POWER_FAILS);
    }
    outages_await_end_of_disk_faults();
    if (mishap == LOST_FILES) {
        disk_remove_files(unlucky, true);
    } else if (mishap == OLDER_FILES) {
        disk_restore_backup(unlucky);
    }
}

/* The older files may lack only one cut, and so raise no doubt. A start then waits for no late
 * node, and would lose its writes. */
static void start_nodes_in_any_order(void)
{
    const double lateness = mishap_of_seed() == OLDER_FILES ? 0 : 0.3;
    const unsigned first = draw_index(scenario.node_count);
    for (unsigned i = 0; i < scenario.node_count; i++) {
        struct host *host = host_at((first + i) % scenario.node_count);
        fiber_sleep(draw(MS, chance(lateness) ? 5 * LEASE : 20 * MS));
        promises_node_starts(host);
        scenario_start_node(host);
    }
}

/* If no file has been begun since the backup, the older files pass for whole. Their node then loads
 * all its slots, and must fetch the longer copies. */
static bool has_older_files_unnoticed(const struct host *unlucky)
{
    return mishap_of_seed() == OLDER_FILES && !unlucky->process->has_logged_damage;
}

static void expect_others_to_serve(const struct host *unlucky)
{
    const struct host *other = host_at((unlucky->index + 1) % scenario.node_count);
    const uint64_t until = world_now() + SERVED_LIMIT;
    while (!has_recovered(other) && world_now() < until) {
        fiber_sleep(MS);
    }
    if (has_older_files_unnoticed(unlucky)) {
        return;
    }
    if (!has_recovered(other)) {
        fail("healing", "slots wait for %s, which cannot load them", unlucky->name);
    }
    const struct view *view = view_at(other);
    if (view->nodes[view_find(view, &unlucky->node->id)].status == NODE_UP) {
        fail("healing", "%s is up already, so the scenario has missed its case", unlucky->name);
    }
}

void power_cuts_beside_a_large_slot(struct client *client)
{
    static struct bottleneck link = {.bytes_per_second = BANDWIDTH};
    struct host *unlucky = choose_owner_of_large_slot();
    outages_begin();
    disk_make_backup(unlucky);
    fill_large_slot(client);
    journals_start(client);
    scenario_add_client("large", write_to_large_slot);
    fiber_sleep(draw(0, 2 * LEASE));
    cut_power(unlucky, mishap_of_seed());
    narrow_link_to(unlucky, &link);
    start_nodes_in_any_order();
    expect_others_to_serve(unlucky);
    fiber_sleep(draw(0, 2 * LEASE));
    narrow_link_to(unlucky, NULL);
    outages_heal(client);
    scenario_end_load(client);
    journals_check(client);
    check_large_slot(client);
}

/* ---- a marked node with the longer copy ---- */

/* Node 1 is alone in its zone, and so shares each slot with one of the other two. */
void power_cuts_set_up_two_zones(void)
{
    scenario = (struct scenario){.node_count = 3,
                                 .copies = 2,
                                 .zones = 2,
                                 .threads = 1,
                                 .pause_max = MS,
                                 .persist = PERSIST_EVERYSEC};
}

/* Node 2 is only cut off, and keeps its slots in memory. So node 1 does not load those. */
void power_cuts_with_a_longer_marked_copy(struct client *client)
{
    struct host *behind = host_at(0);
    struct host *marked = host_at(1);
    struct host *cut_off = host_at(2);
    outages_begin();
    journals_start(client);
    client_connect_to(client, marked);
    save(client);
    outages_trouble_disk(behind, DISK_FAILS_WRITES, 4 * SECOND);
    fiber_sleep(20 * MS);
    scenario.phase = PHASE_SETTLING;
    save(client);
    promises_trouble();
    faults_set_apart(cut_off, true);
    outages_crash(behind, POWER_FAILS);
    outages_crash(marked, POWER_FAILS);
    outages_await_end_of_disk_faults();
    outages_start_nodes();
    fiber_sleep(6 * LEASE);
    faults_set_apart(cut_off, false);
    for (const uint64_t began = world_now(); !is_marked(marked); fiber_sleep(MS / 10)) {
        if (world_now() > began + MARK_LIMIT) {
            fail("healing", "no view marks %s, so the scenario has missed its case", marked->name);
        }
    }
    outages_heal(client);
    scenario_end_load(client);
    journals_check(client);
}
