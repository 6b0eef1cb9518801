#include "tests/sim/real/losses.h"

#include "node/core/node.h"
#include "ring/view/view.h"
#include "tests/sim/real/disk.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/ledgers.h"
#include "tests/sim/real/network.h"

#include <stdio.h>
#include <string.h>

#define OVERLAPPING_FAULTS_MAX 8
#define LEAVE_TIMEOUT_S 2
#define STOP_LIMIT (5 * LEAVE_TIMEOUT_S * SECOND)
#define FORGET_LIMIT (30 * SECOND)
#define RECOVERY_LIMIT (3 * SECOND)

static struct {
    bool keeps_older;          /* --last-copy-lost older */
    bool is_taken[NODE_HOSTS]; /* a fault ends the host's process, and will start the next one */
    bool has_lost_a_machine;   /* a second one could take the majority of the voters with it */
} losses;

static void write_to_ledgers(struct client *client)
{
    ledgers_write(client, chance(0.7) ? 1 : 2);
}

static void add_writers(void)
{
    for (unsigned i = 0; i < 3; i++) {
        scenario_add_client("writer", write_to_ledgers);
    }
}

static uint16_t slot_of_ledger(unsigned ledger)
{
    return slot_of_key(bytes_of(ledger_key(ledger)));
}

/* ---- which slots may lose writes ---- */

/* Of all nodes that run; NULL if none has a view. Borrowed until the fiber waits. */
static const struct view *newest_view(void)
{
    const struct view *newest = NULL;
    for (unsigned i = 0; i < scenario.node_count; i++) {
        const struct view *view = host_runs(host_at(i)) ? host_at(i)->node->view : NULL;
        newest = view != NULL && (newest == NULL || view->epoch > newest->epoch) ? view : newest;
    }
    return newest;
}

/* True if the process that the view speaks of still has its memory. */
static bool is_intact(const struct view_node *member)
{
    for (unsigned i = 0; i < scenario.node_count; i++) {
        const struct node *node = host_at(i)->node;
        if (host_runs(host_at(i)) && node_id_equal(&node->id, &member->id)) {
            return node->incarnation == member->incarnation && !member->lost;
        }
    }
    return false;
}

/* The copies in sync are those of the owners that were up last. */
static bool has_copy_in_sync(const struct view *view, uint16_t slot)
{
    uint16_t owners[COPIES_MAX];
    const size_t count = view_owners_placed(view, slot, owners);
    uint64_t newest = 0;
    bool has_copy = false;
    for (size_t i = 0; i < count; i++) {
        const struct view_node *owner = &view->nodes[owners[i]];
        const uint64_t last_up = owner->status == NODE_UP ? view->epoch : owner->last_up;
        if (last_up >= newest) {
            has_copy = (has_copy && last_up == newest) || is_intact(owner);
            newest = last_up;
        }
    }
    return has_copy;
}

/* A slot stays without a copy until a later view is decided, which takes longer than one look. */
static void watch_copies(struct client *client)
{
    (void)client;
    for (; scenario.phase != PHASE_CHECKING; fiber_sleep(MS / 2)) {
        const struct view *view = newest_view();
        for (unsigned ledger = 0; ledger < LEDGERS; ledger++) {
            if (view == NULL || !has_copy_in_sync(view, slot_of_ledger(ledger))) {
                ledgers_allow_loss(ledger,
                                   losses.keeps_older ? LEDGER_LOSES_SOME : LEDGER_LOSES_ALL);
            }
        }
    }
}

/* ---- CLUSTER FORGET ---- */

void losses_lose_machine(struct host *host)
{
    trace("fault: %s is lost for good", host->name);
    host_kill(host, true);
    host->files = NULL;
    if (scenario.persist != PERSIST_OFF) {
        disk_remove_files(host, true);
    }
}

/* The reply to CLUSTER FORGET only says that the voters are asked, so an operator looks again. */
void losses_forget(const char *command, const char *id)
{
    struct client client = {.name = "operator", .is_steady = true};
    /* A new node at the same address may take the place of one that no slot waits for. */
    bool may_be_gone = scenario.persist != PERSIST_OFF;
    for (const uint64_t began = world_now();; fiber_sleep(LEASE / 2)) {
        if (world_now() > began + FORGET_LIMIT) {
            fail("healing", "the node %s is not forgotten", id);
        }
        if (!client_connect_to(&client, scenario_any_host())) {
            continue;
        }
        const struct reply *nodes = client_call(&client, "CLUSTER NODES");
        if (may_be_gone && nodes != NULL && strstr(nodes->text, "myself") != NULL &&
            strstr(nodes->text, id) == NULL) {
            break;
        }
        const struct reply *reply =
            nodes == NULL ? NULL : client_call(&client, "%s %s", command, id);
        may_be_gone = may_be_gone || (reply != NULL && reply->type != REPLY_FAILURE);
    }
    client_close(&client);
}

/* Sets the ledgers whose slots the host's node leads, and returns one of them. */
static unsigned find_ledgers_at(const struct host *host, bool is_led[LEDGERS])
{
    unsigned any = LEDGERS;
    for (unsigned ledger = 0; ledger < LEDGERS; ledger++) {
        is_led[ledger] = slot_leads(&host->node->slots[slot_of_ledger(ledger)]);
        any = is_led[ledger] ? ledger : any;
    }
    return any;
}

static void allow_loss(const bool is_lost[LEDGERS], enum ledger_loss loss)
{
    for (unsigned ledger = 0; ledger < LEDGERS; ledger++) {
        if (is_lost[ledger]) {
            ledgers_allow_loss(ledger, loss);
        }
    }
}

void losses_after_forget(struct client *client)
{
    struct host *host = host_at((unsigned)draw(1, 2)); /* node 0 would found another cluster */
    char id[NODE_ID_TEXT_SIZE];
    bool is_lost[LEDGERS];
    const unsigned waiting = find_ledgers_at(host, is_lost);
    scenario.pause_max = LEASE / 3;
    add_writers();
    fiber_sleep(LEASE);
    client_connect_to(client, host_at(0));
    node_id_format(&host->node->id, id);
    losses_lose_machine(host);
    fiber_sleep(3 * LEASE);
    if (waiting < LEDGERS &&
        outcome_of(client, client_call(client, "LLEN %s", ledger_key(waiting))) == OUTCOME_DONE) {
        fail("losses", "a slot begins empty before its last copy is given up");
    }
    allow_loss(is_lost, LEDGER_LOSES_ALL);
    losses_forget("CLUSTER FORGET", id);
    scenario_start_node(host);
    fiber_sleep(LEASE);
    scenario_end_load(client);
    ledgers_check(client);
}

/* ---- overlapping faults ---- */

void losses_set_up_overlapping_faults(void)
{
    scenario = (struct scenario){.node_count = (unsigned)draw(3, 4),
                                 .copies = chance(0.7) ? 2 : (unsigned)draw(1, 3),
                                 .pause_max = draw(50 * MS, LEASE)};
    losses.keeps_older = chance(0.3);
    APPEND(scenario.options, "--leave-timeout %d --last-copy-lost %s ", LEAVE_TIMEOUT_S,
           losses.keeps_older ? "older" : "empty");
}

static void crash(struct host *host)
{
    host_kill(host, chance(0.4));
    fiber_sleep(draw(MS, chance(0.5) ? LEASE : 4 * LEASE));
    scenario_start_node(host);
}

/* While a view is only partly known, and new primaries take over. */
static void crash_at_next_view(struct host *host)
{
    const uint64_t epoch = host->node->epoch;
    for (const uint64_t until = world_now() + 3 * LEASE;
         world_now() < until && host->node->epoch == epoch;) {
        fiber_sleep(MS / 4);
    }
    fiber_sleep(draw(0, 1) * draw(0, 20 * MS));
    crash(host);
}

/* One replica lacks the last writes: what is on the wire is lost with the power. */
static void crash_ahead_of_a_replica(struct host *host)
{
    struct route *route = network_route(host, host_at((host->index + 1) % scenario.node_count));
    route->delay = LEASE / 2;
    scenario_await_burst();
    host_kill(host, true);
    route->delay = 0;
    fiber_sleep(draw(MS, 2 * LEASE));
    scenario_start_node(host);
}

/* The replicas of the host's slots fall out of sync first. */
static void crash_after_another_is_out(struct host *host)
{
    const struct host *other = host_at((host->index + 1) % scenario.node_count);
    faults_set_apart(other, true);
    fiber_sleep(draw(LEASE, 4 * LEASE));
    faults_set_apart(other, false);
    crash(host);
}

static void stop_in_order(struct host *host)
{
    host->may_fail = true; /* the others may be unable to take its slots */
    host_ask_to_stop(host);
    for (const uint64_t began = world_now(); host_runs(host); fiber_sleep(10 * MS)) {
        if (world_now() > began + STOP_LIMIT) {
            fail("healing", "%s does not stop", host->name);
        }
    }
    fiber_sleep(draw(MS, LEASE));
    scenario_start_node(host);
}

/* Not that of node 0, which would found another cluster. Nor that of the last voter, which an
 * orderly stop may leave: no majority could forget it. */
static void replace_machine(struct host *host)
{
    const struct view *view = newest_view();
    if (host->index == 0 || losses.has_lost_a_machine || view == NULL ||
        view_find(view, &host->node->id) < 0 ||
        (view->voter_count == 1 && view_is_voter(view, &host->node->id))) {
        return;
    }
    char id[NODE_ID_TEXT_SIZE];
    losses.has_lost_a_machine = true;
    node_id_format(&host->node->id, id);
    losses_lose_machine(host);
    losses_forget("CLUSTER FORGET", id);
    scenario_start_node(host);
}

static void join(struct host *host)
{
    (void)host;
    if (scenario.node_count < NODE_HOSTS) {
        scenario_start_node(host_at(scenario.node_count++));
    }
}

static void *let_one_happen(void *argument)
{
    static const struct {
        const char *name;
        void (*happen)(struct host *host);
    } faults[] = {{"crash", crash},
                  {"crash ahead of a replica", crash_ahead_of_a_replica},
                  {"crash at the next view", crash_at_next_view},
                  {"crash after another node is out", crash_after_another_is_out},
                  {"orderly stop", stop_in_order},
                  {"the machine is replaced", replace_machine},
                  {"a node joins", join},
                  {"another weight", faults_change_weight}};
    struct host *host = argument;
    if (losses.is_taken[host->index] || chance(0.35)) {
        faults_disturb(host);
        return NULL;
    }
    const unsigned chosen = draw_index(COUNT_OF(faults));
    trace("fault: %s, at %s", faults[chosen].name, host->name);
    losses.is_taken[host->index] = true;
    faults[chosen].happen(host);
    losses.is_taken[host->index] = false;
    return NULL;
}

void losses_under_overlapping_faults(struct client *client)
{
    struct fiber *fibers[OVERLAPPING_FAULTS_MAX];
    const size_t count = draw(2, OVERLAPPING_FAULTS_MAX);
    scenario_add_listener("watcher", watch_copies);
    add_writers();
    for (size_t i = 0; i < count; i++) {
        fiber_sleep(draw(0, chance(0.5) ? LEASE : 4 * LEASE));
        scenario_await_burst();
        fibers[i] = fiber_start(NULL, "fault", let_one_happen, scenario_any_host());
    }
    for (size_t i = 0; i < count; i++) {
        fiber_join(fibers[i]);
    }
    fiber_sleep(draw(0, 3 * LEASE));
    scenario_end_load(client);
    ledgers_check(client);
}

/* ---- TORC.RECOVER ACCEPT-LOSS ---- */

void losses_set_up_damage(void)
{
    scenario =
        (struct scenario){.node_count = 3, .copies = 1, .threads = 1, .persist = PERSIST_ALWAYS};
}

/* `damaged`: a bit flips in a file of that host; NULL = none. */
static void cycle_all_power(struct client *client, const struct host *damaged)
{
    client_close(client);
    for (unsigned i = 0; i < scenario.node_count; i++) {
        host_kill(host_at(i), true);
    }
    if (damaged != NULL) {
        (void)disk_damage(damaged);
    }
    for (unsigned i = 0; i < scenario.node_count; i++) {
        scenario_start_node(host_at(i));
    }
}

static void write_many(struct client *client)
{
    client_connect(client);
    for (unsigned i = 0; i < 4 * LEDGERS; i++) {
        ledgers_write(client, 1);
    }
}

static bool accepts_loss(struct client *client, struct host *host)
{
    const struct reply *reply =
        client_connect_to(client, host) ? client_call(client, "TORC.RECOVER ACCEPT-LOSS") : NULL;
    return reply != NULL && reply->type != REPLY_FAILURE;
}

/* A cluster that starts without the operator has lost nothing. Otherwise only the slots of the
 * damaged node lose their last writes, and later writes survive the next outage. */
void losses_after_damage(struct client *client)
{
    struct host *host = scenario_any_host();
    bool is_damaged[LEDGERS];
    (void)find_ledgers_at(host, is_damaged);
    write_many(client);
    if (accepts_loss(client, host)) {
        fail("losses", "a node that has all its slots accepts a loss");
    }
    if (chance(0.5)) {
        must(client, client_call(client, "SAVE"));
        write_many(client);
    }
    cycle_all_power(client, host);
    if (!healing_succeeds(client, RECOVERY_LIMIT)) {
        if (!host->process->has_logged_damage || !accepts_loss(client, host)) {
            fail("losses", "%s waits, and does not let the operator accept a loss", host->name);
        }
        allow_loss(is_damaged, LEDGER_LOSES_END);
        healing_await(client);
    }
    ledgers_check(client);
    write_many(client);
    cycle_all_power(client, NULL);
    scenario_end_load(client);
    ledgers_check(client);
}

/* ---- writes that outlive their slots ---- */

#define LATE_BY (4 * SECOND)

void losses_set_up_late_write(void)
{
    scenario = (struct scenario){.node_count = 3, .copies = 2, .threads = 1};
}

/* Finds a key that node 1 leads, and node 2 copies. False: the ring has no such slot. */
static bool find_late_key(char *key, size_t size)
{
    const struct view *view = host_at(0)->node->view;
    for (unsigned i = 0; i < 16 * SLOT_COUNT; i++) {
        uint16_t owners[COPIES_MAX];
        snprintf(key, size, "late:%u", i);
        if (view_owners(view, slot_of_key(bytes_of(key)), owners) == 2 &&
            node_id_equal(&view->nodes[owners[0]].id, &host_at(1)->node->id) &&
            node_id_equal(&view->nodes[owners[1]].id, &host_at(2)->node->id)) {
            return true;
        }
    }
    return false;
}

void losses_before_a_late_write(struct client *client)
{
    struct route *slow = network_route(host_at(0), host_at(1));
    char key[16];
    if (!find_late_key(key, sizeof(key))) {
        fail("ledgers", "no slot has the owners that the scenario needs");
    }
    client_connect_to(client, host_at(0));
    must(client, client_call(client, "SET %s first", key)); /* opens the link */
    fiber_sleep(draw(LEASE, 2 * LEASE)); /* so that few other connections are delayed too */
    slow->delay = LATE_BY;
    client_queue(client, "SET %s old", key);
    client_send(client);
    fiber_sleep(3 * MS);
    slow->delay = 0;
    faults_set_apart(host_at(1), true);
    must(client, client_read(client));
    must(client, client_call(client, "DEL %s", key));
    char id[NODE_ID_TEXT_SIZE];
    node_id_format(&host_at(2)->node->id, id);
    losses_lose_machine(host_at(2));
    faults_set_apart(host_at(1), false);
    losses_forget("CLUSTER FORGET", id);
    fiber_sleep(LATE_BY);
    scenario_end_load(client);
    if (must(client, client_call(client, "EXISTS %s", key))->number != 0) {
        fail("ledgers", "a late write has brought a deleted key back");
    }
}
