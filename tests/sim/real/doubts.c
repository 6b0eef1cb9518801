#include "tests/sim/real/doubts.h"

#include "node/core/node.h"
#include "ring/slot.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/journals.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/outage_steps.h"

#include <stdio.h>
#include <string.h>

#define SERVED_LIMIT (4 * SECOND) /* a start without the late node takes less */

/* The first two hold the slot of the key `counter`. Without zones, `late` is its primary. */
static struct host *late, *partner, *bystander;

void doubts_set_up_always(void)
{
    scenario = (struct scenario){
        .node_count = 3, .copies = 2, .pause_max = LEASE, .persist = PERSIST_ALWAYS};
}

/* Node 1 is alone in its zone, and starts late. The other two share no slot, so the bystander can
 * come up alone. It then no longer shows the cuts that the partner lacks. */
void doubts_set_up_two_zones(void)
{
    doubts_set_up_always();
    scenario.zones = 2;
}

void doubts_set_up_acks_primary(void)
{
    doubts_set_up_always();
    APPEND(scenario.options, "--acks primary ");
}

/* ---- steps ---- */

static void begin(struct client *client)
{
    const struct view *view = host_at(0)->node->view;
    uint16_t owners[COPIES_MAX];
    (void)view_owners(view, slot_of_key(bytes_of("counter")), owners);
    for (unsigned i = 0; i < scenario.node_count; i++) {
        const int index = view_find(view, &host_at(i)->node->id);
        if (index == owners[0]) {
            late = host_at(i);
        } else if (index == owners[1]) {
            partner = host_at(i);
        } else {
            bystander = host_at(i);
        }
    }
    if (scenario.zones == 2 && partner == host_at(1)) {
        partner = late;
        late = host_at(1);
    }
    outages_begin();
    client_connect_to(client, late);
    must(client, client_call(client, "SAVE"));
}

static int64_t count_up(struct client *client)
{
    return must(client, client_call(client, "INCR counter"))->number;
}

static void expect_count(struct client *client, int64_t count)
{
    client_connect(client);
    if (must(client, client_call(client, "INCRBY counter 0"))->number != count) {
        fail("promises", "the counter has lost acknowledged writes");
    }
}

static void cut_power(struct client *client)
{
    client_close(client);
    for (unsigned i = 0; i < scenario.node_count; i++) {
        outages_crash(host_at(i), POWER_FAILS);
    }
}

static void start(struct host *host)
{
    promises_node_starts(host);
    scenario_start_node(host);
}

static void interrupt_the_late_nodes_recovery(void)
{
    start(late);
    const uint64_t until = world_now() + SERVED_LIMIT;
    while (late->node == NULL || late->node->view == NULL ||
           late->node->view->persistence.recovery.epoch == 0) {
        if (world_now() > until) {
            fail("healing", "no view decides on a recovery");
        }
        fiber_sleep(MS / 10);
    }
    fiber_sleep(draw(0, chance(0.5) ? MS : LEASE));
    outages_crash(late, POWER_FAILS);
}

static void start_the_late_node(struct client *client)
{
    fiber_sleep(SERVED_LIMIT);
    start(late);
    outages_heal(client);
    scenario_end_load(client);
}

/* ---- scenarios ---- */

void doubts_about_an_older_copy(struct client *client)
{
    begin(client);
    journals_start(client);
    fiber_sleep(draw(0, SECOND));
    disk_make_backup(partner);
    int64_t count = 0;
    for (unsigned cuts = 0; cuts < 2; cuts++) {
        count = count_up(client);
        must(client, client_call(client, "SAVE"));
    }
    cut_power(client);
    disk_restore_backup(partner);
    start(partner);
    start(bystander);
    if (world_seed() % 2 == 0) {
        interrupt_the_late_nodes_recovery();
    }
    start_the_late_node(client);
    expect_count(client, count);
    journals_check(client);
}

void doubts_spare_sound_files(struct client *client)
{
    begin(client);
    journals_start(client);
    fiber_sleep(draw(0, 2 * SECOND));
    const int64_t count = count_up(client);
    scenario_await_burst();
    cut_power(client);
    start(partner);
    start(bystander);
    fiber_sleep(SERVED_LIMIT);
    client_connect_to(client, partner);
    if (must(client, client_call(client, "INCRBY counter 0"))->number != count) {
        fail("promises", "the partner's files lack an acknowledged write");
    }
    start_the_late_node(client);
    journals_check(client);
}

void doubts_about_a_replica(struct client *client)
{
    begin(client);
    network_route(late, partner)->cuts++;
    const int64_t count = count_up(client);
    cut_power(client);
    network_route(late, partner)->cuts--;
    start(partner);
    if (world_seed() % 2 == 0) {
        APPEND(scenario.options, " --acks in-sync");
    }
    start(bystander);
    start_the_late_node(client);
    expect_count(client, count);
}
