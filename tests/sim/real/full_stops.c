#include "tests/sim/real/full_stops.h"

#include "node/core/node.h"
#include "tests/sim/real/causes.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/ledgers.h"
#include "tests/sim/real/losses.h"

#include <stdio.h>
#include <string.h>

#define STOP_LIMIT (10 * SECOND)
#define SIGNAL_SKEW_MAX (2 * SECOND) /* between the first node and the last */

/* What is known of the cluster before its nodes stop. */
static struct {
    struct host *order[NODE_HOSTS]; /* in which they stop */
    struct host *lost;
    char lost_id[NODE_ID_TEXT_SIZE];
    bool owns[NODE_HOSTS][LEDGERS]; /* by the place in `order` */
    bool is_older[LEDGERS];         /* only the lost node has the ledger's last writes */
} plan;

static void set_up(unsigned node_count, unsigned copies)
{
    scenario =
        (struct scenario){.node_count = node_count,
                          .copies = copies,
                          .threads = 1,
                          .pause_max = LEASE / 2,
                          .persist = (enum persist_mode)draw(PERSIST_SNAPSHOT, PERSIST_ALWAYS)};
}

void full_stops_set_up_three(void)
{
    set_up(3, 2);
}

void full_stops_set_up_four(void)
{
    set_up(4, 2);
}

void full_stops_set_up_five(void)
{
    set_up(5, 2);
}

void full_stops_set_up_any(void)
{
    const unsigned node_count = (unsigned)draw(3, NODE_HOSTS);
    set_up(node_count, (unsigned)draw(2, 3));
}

void full_stops_set_up_three_copies(void)
{
    set_up(3, 3);
}

/* The digits of the seed choose the lost node and the order. */
static void make_plan(void)
{
    uint64_t digits = world_seed() / scenario.node_count;
    for (unsigned i = 0; i < scenario.node_count; i++) {
        const unsigned other = (unsigned)(digits % (i + 1));
        digits /= i + 1;
        plan.order[i] = plan.order[other];
        plan.order[other] = host_at(i);
    }
    plan.lost = plan.order[world_seed() % scenario.node_count];
    node_id_format(&plan.lost->node->id, plan.lost_id);
    for (unsigned i = 0; i < scenario.node_count; i++) {
        const struct node *node = plan.order[i]->node;
        for (unsigned ledger = 0; ledger < LEDGERS; ledger++) {
            uint16_t owners[COPIES_MAX];
            const uint16_t slot = slot_of_key(bytes_of(ledger_key(ledger)));
            plan.owns[i][ledger] = view_list_has(owners, view_owners(node->view, slot, owners),
                                                 view_find(node->view, &node->id));
        }
    }
}

/* The cluster serves on without the first `count` nodes of the order. With two copies. */
static void find_older(unsigned count)
{
    const unsigned lost = (unsigned)(world_seed() % scenario.node_count);
    for (unsigned ledger = 0; ledger < LEDGERS; ledger++) {
        for (unsigned i = 0; i < count && i < lost; i++) {
            plan.is_older[ledger] =
                plan.is_older[ledger] || (plan.owns[i][ledger] && plan.owns[lost][ledger]);
        }
    }
}

static void write_to_ledgers(struct client *client)
{
    ledgers_write(client, chance(0.7) ? 1 : 2);
}

/* Each ledger's slot gets a key that every copy has in its files. */
static void begin(struct client *client)
{
    make_plan();
    client_connect(client);
    for (unsigned ledger = 0; ledger < LEDGERS; ledger++) {
        must(client, client_call(client, "SET {%s}old 1", ledger_key(ledger)));
    }
    must(client, client_call(client, "SAVE"));
    client_close(client);
}

static void begin_under_load(struct client *client)
{
    begin(client);
    scenario_add_client("writer", write_to_ledgers);
    scenario_add_client("writer", write_to_ledgers);
    fiber_sleep(LEASE);
}

static void await_stop(const struct host *host)
{
    for (const uint64_t began = world_now(); host_runs(host); fiber_sleep(MS)) {
        if (world_now() > began + STOP_LIMIT) {
            fail("healing", "%s does not stop", host->name);
        }
    }
}

static void stop(struct host *host)
{
    trace("fault: %s is told to stop", host->name);
    scenario_await_burst();
    host_ask_to_stop(host);
    await_stop(host);
    fiber_sleep(draw(0, chance(0.5) ? MS : 4 * LEASE));
}

static void start_all_but(const struct host *absent)
{
    for (unsigned i = 0; i < scenario.node_count; i++) {
        if (host_at(i) != absent && !host_runs(host_at(i))) {
            scenario_start_node(host_at(i));
            fiber_sleep(draw(0, chance(0.8) ? 20 * MS : 3 * LEASE));
        }
    }
}

/* With an empty directory, node 0 would found another cluster. */
static void replace_lost_machine(void)
{
    char options[sizeof(scenario.options) + 64] = "";
    APPEND(options, "%s --threads 1 --join %s:%d", scenario.options,
           host_at(plan.lost->index == 0)->address, CLIENT_PORT);
    host_start(plan.lost, options);
}

static void go_on_without_the_lost(struct client *client, bool keeps_older)
{
    losses_lose_machine(plan.lost);
    for (unsigned ledger = 0; ledger < LEDGERS; ledger++) {
        if (plan.is_older[ledger]) {
            ledgers_allow_loss(ledger, keeps_older ? LEDGER_LOSES_END : LEDGER_LOSES_ALL);
        }
    }
    start_all_but(plan.lost);
    if (chance(0.3)) { /* as Kubernetes does */
        replace_lost_machine();
        fiber_sleep(draw(0, 10 * LEASE));
    }
    losses_forget(keeps_older ? "TORC.RECOVER KEEP-OLDER" : "CLUSTER FORGET", plan.lost_id);
    if (!host_runs(plan.lost)) {
        replace_lost_machine();
    }
    scenario_end_load(client);
    ledgers_check(client);
    for (unsigned ledger = 0; ledger < LEDGERS; ledger++) {
        const char *key = ledger_key(ledger);
        const bool is_kept = must(client, client_call(client, "EXISTS {%s}old", key))->number == 1;
        if (is_kept != (keeps_older || !plan.is_older[ledger])) {
            fail("losses", "the slot of %s has %s its old key", key, is_kept ? "kept" : "lost");
        }
    }
}

/* The stop of the last node but one ends the majority, so the last two stop as one. */
void full_stops_in_one_order(struct client *client)
{
    begin_under_load(client);
    for (unsigned i = 0; i < scenario.node_count; i++) {
        stop(plan.order[i]);
    }
    find_older(scenario.node_count - 2);
    go_on_without_the_lost(client, chance(0.5));
}

void full_stops_together(struct client *client)
{
    begin_under_load(client);
    for (unsigned i = 0; i < scenario.node_count; i++) {
        host_ask_to_stop_together(plan.order[i]);
        fiber_sleep(MS);
        host_ask_to_stop(plan.order[i]); /* Kubernetes follows with SIGTERM */
        fiber_sleep(draw(0, chance(0.3) ? MS : SIGNAL_SKEW_MAX / (scenario.node_count - 1)));
    }
    for (unsigned i = 0; i < scenario.node_count; i++) {
        await_stop(plan.order[i]);
    }
    go_on_without_the_lost(client, false);
}

/* Waits for the failover or the start, writes, and saves. */
static void write_and_save(struct client *client, struct host *host)
{
    fiber_sleep(4 * LEASE);
    client_connect_to(client, host);
    must(client, client_call(client, "DBSIZE"));
    for (unsigned i = 0; i < 3 * LEDGERS; i++) {
        write_to_ledgers(client);
    }
    must(client, client_call(client, "SAVE"));
    client_close(client);
}

void full_stops_down_to_one_voter(struct client *client)
{
    begin(client);
    stop(plan.order[0]);
    stop(plan.order[1]);
    write_and_save(client, plan.order[2]);
    stop(plan.order[2]);
    if (plan.lost != plan.order[2]) {
        go_on_without_the_lost(client, false);
        return;
    }
    start_all_but(plan.lost);
    fiber_sleep(4 * LEASE);
    client_connect(client);
    causes_note(CAUSE_NODE_AWAY, plan.lost, 0); /* it stopped in order, but cannot be spared */
    if (outcome_of(client, client_call(client, "DBSIZE")) == OUTCOME_DONE) {
        fail("losses", "the cluster serves without its only voter");
    }
    scenario_end_load(client); /* which starts that node */
    ledgers_check(client);
}

/* The slots of the older files must take no other slot back: neither to their own last cut, nor to
 * a recovery that the first node has missed. */
void full_stops_long_before_a_loss(struct client *client)
{
    begin(client);
    if (chance(0.5)) {
        stop(plan.order[0]);
    }
    host_kill(plan.order[0], true);
    write_and_save(client, plan.order[1]);
    if (chance(0.5)) {
        stop(plan.order[1]);
        stop(plan.order[2]);
        start_all_but(plan.order[0]);
        write_and_save(client, plan.order[1]);
    }
    if (chance(0.7)) {
        host_kill(plan.order[1], true);
        host_kill(plan.order[2], true);
    }
    find_older(1);
    go_on_without_the_lost(client, chance(0.7));
}

/* Only some nodes know the new view. When the others installed it after the start, that once made
 * the lost node seem to have outlived the others, so that only its files counted. */
void full_stops_during_a_vote(struct client *client)
{
    begin(client);
    client_connect_to(client, plan.order[0]);
    const uint64_t epoch = plan.order[0]->node->epoch;
    must(client, client_call(client, "CLUSTER FAILOVER"));
    client_close(client);
    for (unsigned i = 0; host_at(i % scenario.node_count)->node->epoch == epoch; i++) {
        fiber_sleep(MS / 100);
    }
    for (unsigned i = 0; i < scenario.node_count; i++) {
        host_kill(host_at(i), true);
    }
    go_on_without_the_lost(client, false);
}

/* ---- older copies, and a key group that has changed since ---- */

#define GROUPED_KEYS 60
#define AWAY_TIME (60 * LEASE) /* more than a failover and a change of the groups take */

static bool older_always_counts;

void full_stops_set_up_older_groups(void)
{
    set_up(3, 2);
    older_always_counts = chance(0.6);
    if (older_always_counts) {
        scenario.persist = chance(0.5) ? PERSIST_OFF : scenario.persist;
        APPEND(scenario.options, "--last-copy-lost older --replace-after 0 ");
    }
}

/* The number of a group whose slot has its copies at the first and the last node of the order. */
static unsigned choose_group(void)
{
    const struct view *view = plan.order[1]->node->view;
    for (unsigned number = 0;; number++) {
        char name[16] = "";
        uint16_t owners[COPIES_MAX];
        APPEND(name, "g%u", number);
        if (!view_list_has(owners, view_owners(view, slot_of_key(bytes_of(name)), owners),
                           view_find(view, &plan.order[1]->node->id))) {
            return number;
        }
    }
}

static void change_group(struct client *client, unsigned group, bool adds)
{
    must(client, adds ? client_call(client, "TORC.GROUP ADD g%u PREFIXES k", group)
                      : client_call(client, "TORC.GROUP REMOVE g%u", group));
}

/* Each key that some slot has must be where a client looks for it. Returns their number. */
static int64_t count_keys(struct client *client)
{
    const int64_t stored = must(client, client_call(client, "DBSIZE"))->number;
    int64_t found = 0;
    for (unsigned i = 0; i < GROUPED_KEYS; i++) {
        found += must(client, client_call(client, "EXISTS k%u", i))->number;
    }
    if (stored != found) {
        fail("groups", "the slots have %lld keys, but clients find %lld", (long long)stored,
             (long long)found);
    }
    return found;
}

/* Returns when the first node of the order is down. */
static void send_away(void)
{
    if (scenario.persist != PERSIST_OFF) {
        stop(plan.order[0]);
    } else {
        for (struct fiber *at = plan.order[0]->process->threads; at != NULL; at = at->next_thread) {
            fiber_freeze(at, AWAY_TIME);
        }
    }
    fiber_sleep(6 * LEASE);
}

static void heal(struct client *client)
{
    client_close(client);
    healing_await(client);
    fiber_sleep(4 * LEASE);
    client_connect(client);
}

void full_stops_with_a_changed_group(struct client *client)
{
    make_plan();
    plan.lost = plan.order[2];
    node_id_format(&plan.lost->node->id, plan.lost_id);
    const bool persists = scenario.persist != PERSIST_OFF;
    const bool adds = chance(0.5);
    const unsigned group = choose_group() + (adds ? draw_index(3) : 0);
    client_connect_to(client, plan.order[1]);
    for (unsigned i = 0; i < GROUPED_KEYS; i++) {
        must(client, client_call(client, "SET k%u old", i));
    }
    if (!adds) {
        change_group(client, group, true);
    }
    send_away();
    change_group(client, group, adds);
    client_close(client);
    if (persists) {
        stop(plan.order[1]);
        stop(plan.order[2]);
    }
    losses_lose_machine(plan.lost);
    start_all_but(plan.lost);
    fiber_sleep(persists ? 0 : AWAY_TIME);
    losses_forget(older_always_counts ? "CLUSTER FORGET" : "TORC.RECOVER KEEP-OLDER", plan.lost_id);
    replace_lost_machine();
    if (persists && chance(0.5)) { /* before, during or after the sweep */
        fiber_sleep(draw(0, 8 * LEASE));
        host_kill(plan.order[0], true);
        host_kill(plan.order[1], true);
        start_all_but(plan.lost);
    }
    heal(client);
    const int64_t count = count_keys(client);
    if (persists) {
        for (unsigned i = 0; i < scenario.node_count; i++) {
            host_kill(host_at(i), true);
        }
        start_all_but(NULL);
        heal(client);
    }
    if (count_keys(client) != count) {
        fail("groups", "a restart has changed the number of keys");
    }
    for (unsigned i = 0; i < GROUPED_KEYS; i++) {
        must(client, client_call(client, "DEL k%u", i));
    }
    change_group(client, group, !adds);
    if (count_keys(client) != 0) {
        fail("groups", "deleted keys are back");
    }
    scenario_end_load(client);
}
