#include "tests/sim/real/lost_sources.h"

#include "node/core/node.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/ledgers.h"
#include "tests/sim/real/losses.h"

#define PADDING_KEYS (4 * SLOT_COUNT)
#define PADDING_SIZE 1000
#define REFILL_RATE 20000 /* bytes a second: about five slots */
#define REFILL_LIMIT (30 * SECOND)

struct refill {
    struct host *source, *receiver;
    bool is_shared[LEDGERS]; /* only these two nodes own the ledger's slot */
};

void lost_sources_set_up(void)
{
    scenario =
        (struct scenario){.node_count = (unsigned)draw(3, 4), .copies = 2, .pause_max = LEASE / 3};
}

void lost_sources_set_up_five_nodes(void)
{
    scenario = (struct scenario){.node_count = 5, .copies = 2, .pause_max = LEASE / 3};
}

static const struct copy *copy_at(const struct host *host, unsigned ledger)
{
    return &host->node->slots[slot_of_key(bytes_of(ledger_key(ledger)))].copy;
}

/* In some runs the whole refill ends, and the receiver is up. */
static bool is_finished(const struct refill *refill, unsigned ledger)
{
    const struct node *node = refill->receiver->node;
    return node != NULL && node->view != NULL &&
           (copy_at(refill->receiver, ledger)->confirmed ||
            copy_at(refill->receiver, ledger)->may_serve);
}

static void write_to_ledgers(struct client *client)
{
    ledgers_write(client, chance(0.8) ? 1 : 2);
}

static void set_option(struct client *client, struct host *host, const char *pair)
{
    client_connect_to(client, host);
    must(client, client_call(client, "CONFIG SET %s", pair));
    client_close(client);
}

/* Chooses two nodes that share a ledger, and returns that ledger. Node 0 is never the source: on a
 * new machine it would found another cluster. */
static unsigned choose_nodes(struct refill *refill)
{
    const unsigned chosen = draw_index(LEDGERS);
    for (unsigned i = 0; i < scenario.node_count; i++) {
        if (copy_at(host_at(i), chosen)->owner) {
            refill->receiver = refill->source;
            refill->source = host_at(i);
        }
    }
    for (unsigned ledger = 0; ledger < LEDGERS; ledger++) {
        refill->is_shared[ledger] =
            copy_at(refill->source, ledger)->owner && copy_at(refill->receiver, ledger)->owner;
    }
    return chosen;
}

/* Takes a node out, and lets its refill come to a halt once some ledger is finished. */
static struct refill refill_partly(struct client *client)
{
    struct refill refill = {0};
    const unsigned awaited = choose_nodes(&refill);
    const bool keeps_copies = chance(0.5);
    for (unsigned i = 0; i < 3; i++) {
        scenario_add_client("writer", write_to_ledgers);
    }
    fiber_sleep(LEASE);
    if (keeps_copies) {
        faults_set_apart(refill.receiver, true);
    } else {
        host_kill(refill.receiver, false);
    }
    fiber_sleep(3 * LEASE);
    client_connect_to(client, refill.source);
    for (unsigned i = 0; i < PADDING_KEYS; i++) {
        must(client, client_call(client, "SET padding:%u #%d", i, PADDING_SIZE));
    }
    must(client, client_call(client, "CONFIG SET migration-rate %d", REFILL_RATE));
    if (keeps_copies) {
        faults_set_apart(refill.receiver, false);
    } else {
        scenario_start_node(refill.receiver);
    }
    fiber_sleep(LEASE);
    for (const uint64_t began = world_now(); !is_finished(&refill, awaited); fiber_sleep(MS)) {
        if (world_now() > began + REFILL_LIMIT) {
            fail("healing", "%s is not refilled", refill.receiver->name);
        }
    }
    set_option(client, refill.source, "migration-rate 1");
    fiber_sleep(draw(LEASE, 2 * LEASE));
    return refill;
}

static void allow_loss(const bool is_lost[LEDGERS], enum ledger_loss loss)
{
    for (unsigned ledger = 0; ledger < LEDGERS; ledger++) {
        if (is_lost[ledger]) {
            ledgers_allow_loss(ledger, loss);
        }
    }
}

void lost_sources_in_a_refill(struct client *client)
{
    const struct refill refill = refill_partly(client);
    const bool is_forgotten = chance(0.3);
    const bool keeps_older = chance(0.3);
    bool is_lost[LEDGERS];
    char id[NODE_ID_TEXT_SIZE];
    node_id_format(&refill.source->node->id, id);
    scenario_await_burst();
    for (unsigned ledger = 0; ledger < LEDGERS; ledger++) {
        is_lost[ledger] = refill.is_shared[ledger] && !is_finished(&refill, ledger);
    }
    if (is_forgotten) {
        losses_lose_machine(refill.source);
    } else {
        host_kill(refill.source, chance(0.4));
    }
    fiber_sleep(keeps_older ? 4 * LEASE : draw(MS, 3 * LEASE));
    if (keeps_older) {
        set_option(client, host_at(0), "last-copy-lost older");
    }
    allow_loss(is_lost, keeps_older ? LEDGER_LOSES_SOME : LEDGER_LOSES_ALL);
    if (is_forgotten) {
        losses_forget("CLUSTER FORGET", id);
    }
    scenario_start_node(refill.source);
    fiber_sleep(3 * LEASE);
    scenario_end_load(client);
    ledgers_check(client);
}

void lost_sources_after_a_missed_view(struct client *client)
{
    const struct refill refill = refill_partly(client);
    faults_set_apart(refill.receiver, true);
    fiber_sleep(10 * LEASE);
    host_kill(refill.source, true);
    allow_loss(refill.is_shared, LEDGER_LOSES_ALL);
    fiber_sleep(5 * LEASE);
    faults_set_apart(refill.receiver, false);
    fiber_sleep(5 * LEASE);
    scenario_start_node(refill.source);
    scenario_end_load(client);
    ledgers_check(client);
}
