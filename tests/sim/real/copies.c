#include "tests/sim/real/copies.h"

#include "node/core/node.h"
#include "ring/view/view.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/pinning.h"
#include "tests/sim/real/scenario.h"

#define KEYS 200
#define VALUE_SIZE 2000
#define CHANGE_LIMIT (15 * SECOND)
#define PROPOSAL_TIME (6 * SECOND) /* a node repeats a proposal for less */

static struct fiber *changer;
static uint64_t proposed_at;
static unsigned written; /* acknowledged increments */

/* 0 = cancel. The cluster may refuse. */
static void propose(struct host *host, unsigned copies)
{
    struct client client = {.name = "operator", .is_steady = true};
    if (client_connect_to(&client, host) && host_runs(host) && host->node->view != NULL) {
        const unsigned long long tag = view_ring_tag(host->node->view);
        if (copies == 0) {
            (void)client_call(&client, "TORC.RING CANCEL %016llx", tag);
        } else {
            (void)client_call(&client, "TORC.RING COPIES %016llx %u", tag, copies);
        }
        proposed_at = world_now();
    }
    client_close(&client);
}

static void *change(void *argument)
{
    (void)argument;
    while (scenario.phase == PHASE_LOAD) {
        if (scenario.changes_pins && chance(0.7)) {
            pinning_propose(scenario_any_host());
            proposed_at = world_now();
        } else {
            /* Faults take one node's memory, so they need two copies. */
            propose(scenario_any_host(),
                    chance(0.2) ? 0 : (unsigned)draw(scenario.is_calm ? 1 : 2, COPIES_MAX));
        }
        fiber_sleep(draw(MS, LEASE));
    }
    return NULL;
}

void copies_start_changing(void)
{
    changer = fiber_start(NULL, "operator", change, NULL);
}

void copies_stop_changing(struct client *client)
{
    fiber_join(changer);
    healing_await(client);
    if (world_now() < proposed_at + PROPOSAL_TIME) {
        fiber_sleep(proposed_at + PROPOSAL_TIME - world_now());
    }
}

void copies_set_up_faults(void)
{
    scenario.node_count = (unsigned)draw(3, NODE_HOSTS);
    scenario.copies = (unsigned)draw(2, 3);
    scenario.zones = chance(0.5) ? (unsigned)draw(2, 3) : 0;
    scenario.is_calm = scenario.memory_is_limited = false;
    scenario.pause_max = draw(200 * MS, 600 * MS);
    scenario.has_groups = chance(0.2);
    scenario.changes_copies = true;
}

void copies_set_up_five_nodes(void)
{
    scenario = (struct scenario){
        .node_count = 5, .copies = 2, .threads = 2, .lease = 4 * LEASE, .pause_max = 20 * MS};
}

static void count_up(struct client *client)
{
    const struct reply *reply = client_call(client, "INCR count:%u", draw_index(KEYS));
    written += outcome_of(client, reply) == OUTCOME_DONE;
}

static bool promises_three_copies(void)
{
    bool promises = false;
    for (unsigned i = 0; i < scenario.node_count; i++) {
        promises = promises || view_least_copies(host_at(i)->node->view) == 3;
    }
    return promises;
}

/* Two nodes lose their memory at the moment at which the first node shows three copies. */
void copies_before_two_losses(struct client *client)
{
    for (unsigned i = 0; i < KEYS; i++) {
        must(client, client_call(client, "SET key:%u #%d", i, VALUE_SIZE));
    }
    for (unsigned i = 0; i < scenario.node_count; i++) {
        client_connect_to(client, host_at(i));
        must(client, client_call(client, "CONFIG SET migration-rate %d", KEYS * VALUE_SIZE / 10));
    }
    /* The voters can decide views much sooner than this node can fill its replicas. */
    const unsigned first = draw_index(scenario.node_count);
    for (unsigned i = 0; i < scenario.node_count; i++) {
        network_route(host_at(first), host_at(i))->delay = i == first ? 0 : LEASE / 3;
    }
    propose(scenario_any_host(), 3);
    scenario_add_client("writer", count_up);
    for (const uint64_t began = world_now(); !promises_three_copies(); fiber_sleep(MS / 4)) {
        if (world_now() > began + CHANGE_LIMIT) {
            fail("healing", "the cluster does not reach three copies");
        }
    }
    host_kill(host_at(first), true);
    host_kill(host_at((first + 1 + draw_index(scenario.node_count - 1)) % scenario.node_count),
              true);
    faults_slow_all_links(0);
    client_close(client);
    fiber_sleep(draw(MS, 4 * LEASE));
    scenario_end_load(client);
    int64_t counted = 0;
    for (unsigned i = 0; i < KEYS; i++) {
        if (must(client, client_call(client, "STRLEN key:%u", i))->number != VALUE_SIZE) {
            fail("copies", "key:%u is lost with two of three copies", i);
        }
        counted += must(client, client_call(client, "INCRBY count:%u 0", i))->number;
    }
    if (counted < written) {
        fail("copies", "of %u writes during the change, %lld are there", written,
             (long long)counted);
    }
}
