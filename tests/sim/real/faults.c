#include "tests/sim/real/faults.h"

#include "node/control/control.h"
#include "node/core/node.h"
#include "ring/quorum/quorum.h"
#include "ring/view/view.h"
#include "tests/sim/pending_view.h"
#include "tests/sim/real/bad_nodes.h"
#include "tests/sim/real/disk.h"
#include "tests/sim/real/full_disks.h"
#include "tests/sim/real/machines.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/scenario.h"

#include <string.h>

#define FAULTS_MAX 5
#define LEAVE_LIMIT (40 * SECOND)   /* more than --leave-timeout */
#define SLOW_TIME_MAX (12 * SECOND) /* enough to find a node slow, and to exclude it */

static bool prefers_slow_neighbour;
static unsigned under_way;
static uint64_t last_ended;
static bool a_node_may_die; /* at any moment, so no other fault begins */

/* Often shorter than a lease, often long enough for a failover. */
static uint64_t duration(void)
{
    return machines_stretch(chance(0.4) ? draw(MS, LEASE) : draw(LEASE, 3 * LEASE));
}

static struct host *other_than(const struct host *host)
{
    return host_at((host->index + 1 + draw_index(scenario.node_count - 1)) % scenario.node_count);
}

/* True if this is the only fault, and all nodes agree that all are up. A view that some have
 * accepted during an earlier fault may still take a node out. */
static bool may_lose_a_node(void)
{
    bool whole = under_way == 1 &&
                 (last_ended == 0 || world_now() > last_ended + LEASE + machines_view_delay());
    for (unsigned i = 0; i < scenario.node_count && whole; i++) {
        const struct view *view = host_runs(host_at(i)) ? host_at(i)->node->view : NULL;
        whole = view != NULL && view->node_count == scenario.node_count &&
                (!view->changing || view->copies_target != 0 ||
                 !pins_equal(&view->pins_current, &view->pins_target)) &&
                view->epoch == host_at(0)->node->view->epoch;
        for (size_t j = 0; whole && j < view->node_count; j++) {
            whole = view->nodes[j].status == NODE_UP;
        }
        whole = whole && view->nodes[view_find(view, &host_at(i)->node->id)].incarnation ==
                             host_at(i)->node->incarnation;
        const struct quorum *quorum = whole ? host_at(i)->node->control->thread.quorum : NULL;
        whole = quorum != NULL && quorum_pending_view(quorum) == NULL;
    }
    return whole;
}

/* ---- processes ---- */

static void crash(struct host *host)
{
    const bool power_lost = chance(0.4);
    trace("fault: %s %s", host->name, power_lost ? "loses power" : "is killed");
    host_kill(host, power_lost);
    fiber_sleep(duration());
    scenario_start_node(host);
}

void faults_await_stop(const struct host *host, uint64_t limit)
{
    for (uint64_t began = world_now(); host_runs(host); fiber_sleep(10 * MS)) {
        if (world_now() > began + limit) {
            fail("healing", "%s does not leave", host->name);
        }
    }
}

static void stop_in_order(struct host *host)
{
    host_ask_to_stop(host);
    faults_await_stop(host, machines_stretch(LEAVE_LIMIT));
    fiber_sleep(draw(MS, LEASE));
    scenario_start_node(host);
}

/* All nodes end, in a way that their files survive without a loss. */
static void black_out(struct host *host)
{
    (void)host;
    const bool in_order = scenario.persist != PERSIST_ALWAYS || chance(0.2);
    a_node_may_die = true;
    for (unsigned i = 0; i < scenario.node_count && in_order; i++) {
        host_ask_to_stop(host_at(i));
    }
    for (unsigned i = 0; i < scenario.node_count; i++) {
        if (in_order) {
            faults_await_stop(host_at(i), machines_stretch(LEAVE_LIMIT));
        }
        host_kill(host_at(i), true);
    }
    for (unsigned i = 0; i < scenario.node_count; i++) {
        fiber_sleep(draw(MS, 20 * MS));
        scenario_start_node(host_at(i));
    }
    a_node_may_die = false;
}

static void join(struct host *host)
{
    (void)host;
    if (scenario.node_count < NODE_HOSTS) {
        scenario_start_node(host_at(scenario.node_count++));
    }
}

void faults_pause(const struct host *host, uint64_t time)
{
    for (struct fiber *at = host->process->threads; at != NULL; at = at->next_thread) {
        fiber_freeze(at, time);
    }
    fiber_sleep(time);
}

static void pause_process(struct host *host)
{
    faults_pause(host, duration());
}

static void stall_thread(struct host *host)
{
    struct fiber *chosen = NULL;
    unsigned count = 0;
    for (struct fiber *at = host->process->threads; at != NULL; at = at->next_thread) {
        chosen = draw_index(++count) == 0 ? at : chosen;
    }
    const uint64_t time = duration() + (chance(0.3) ? STUCK_AFTER : 0);
    trace("fault: it is %s, for %.0f ms", chosen->name, (double)time / MS);
    if (scenario.persist == PERSIST_ALWAYS) {
        disk_note_failing_writer(host, time);
    }
    fiber_freeze(chosen, time);
    fiber_sleep(time);
}

/* A node may stop for lack of memory, so this counts as the loss of one. */
static void fail_allocation(struct host *host)
{
    struct process *process = host->process;
    a_node_may_die = true;
    for (unsigned i = 0; i < 8 && host_runs(host); i++) {
        scenario_await_burst();
        process->failing_allocation = (unsigned)draw(1, 40);
        fiber_sleep(draw(MS, 30 * MS));
    }
    process->failing_allocation = 0;
    a_node_may_die = false;
    if (!host_runs(host)) {
        scenario_start_node(host);
    }
}

/* In the middle of whatever a thread does, which is usually a request. */
static void crash_in_thread(struct host *host)
{
    host->process->crashes = true;
    host->process->failing_allocation = (unsigned)draw(1, 40);
    for (a_node_may_die = true; host_runs(host);) {
        fiber_sleep(10 * MS);
    }
    a_node_may_die = false;
    fiber_sleep(duration());
    scenario_start_node(host);
}

static void fill_disk(struct host *host)
{
    if (scenario.persist != PERSIST_OFF) {
        const uint64_t time = duration();
        disk_misbehave(host, DISK_IS_FULL, time);
        fiber_sleep(time);
    } else if (host->node->view != NULL) { /* a node does not start on a full disk */
        host->disk_full = true;
        fiber_sleep(duration());
        host->disk_full = false;
    }
}

static void trouble_data_disk(struct host *host)
{
    const uint64_t time = duration();
    disk_misbehave(host, (enum disk_fault)draw_index(DISK_FAULTS), time);
    fiber_sleep(time);
}

static void trouble_many_disks(struct host *host)
{
    (void)host;
    const bool is_alone = may_lose_a_node();
    a_node_may_die = a_node_may_die || is_alone;
    full_disks_happen(is_alone);
    a_node_may_die = a_node_may_die && !is_alone;
}

static void take_over(struct host *host)
{
    struct client client = {.name = "operator", .is_steady = true};
    if (client_connect_to(&client, host)) {
        (void)client_call(&client, "CLUSTER FAILOVER");
    }
    client_close(&client);
}

void faults_change_weight(struct host *host)
{
    struct client client = {.name = "operator", .is_steady = true};
    if (client_connect_to(&client, host) && host_runs(host) && host->node->view != NULL) {
        char id[NODE_ID_TEXT_SIZE];
        node_id_format(&host->node->id, id);
        (void)client_call(&client, "TORC.RING CHANGE %016llx %s %u",
                          (unsigned long long)view_ring_tag(host->node->view), id,
                          1000 * (unsigned)draw(2, 4));
    }
    client_close(&client);
}

void faults_hand_over(struct client *client, unsigned count)
{
    const unsigned first = draw_index(scenario.node_count);
    for (unsigned i = 0; i < count; i++) {
        client_connect_to(client, host_at((first + i) % scenario.node_count));
        must(client, client_call(client, "CLUSTER FAILOVER"));
        fiber_sleep(LEASE / 2);
    }
}

/* ---- the network ---- */

static void cut_for_a_while(struct route **routes, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        routes[i]->cuts++;
    }
    fiber_sleep(duration());
    for (size_t i = 0; i < count; i++) {
        routes[i]->cuts--;
    }
}

void faults_set_apart(const struct host *host, bool is_apart)
{
    for (unsigned i = 0; i < NODE_HOSTS; i++) {
        struct route *out = network_route(host, host_at(i));
        struct route *in = network_route(host_at(i), host);
        if (i != host->index) {
            out->cuts = is_apart ? out->cuts + 1 : out->cuts - 1;
            in->cuts = is_apart ? in->cuts + 1 : in->cuts - 1;
        }
    }
}

static void isolate(struct host *host)
{
    faults_set_apart(host, true);
    fiber_sleep(duration());
    faults_set_apart(host, false);
}

void faults_slow_all_links(uint64_t delay_max)
{
    for (unsigned from = 0; from < scenario.node_count; from++) {
        for (unsigned to = 0; to < scenario.node_count; to++) {
            network_route(host_at(from), host_at(to))->delay = from == to ? 0 : draw(0, delay_max);
        }
    }
}

static void cut_link(struct host *host)
{
    const struct host *other = other_than(host);
    struct route *routes[] = {network_route(host, other), network_route(other, host)};
    trace("fault: the link leads to %s", other->name);
    cut_for_a_while(routes, draw(1, 2));
}

static void degrade_link(struct host *host)
{
    struct route *route = network_route(host, other_than(host));
    route->delay = chance(0.5) ? draw(MS, 60 * MS) : 0;
    route->loss = route->delay == 0 ? 0.3 : 0;
    fiber_sleep(duration());
    route->delay = 0;
    route->loss = 0;
}

static void reset_connections(struct host *host)
{
    for (uint64_t left = draw(1, 8); left > 0; left--) {
        network_reset_one(host, other_than(host));
        fiber_sleep(draw(0, 50 * MS));
    }
}

/* Who is blamed is checked only if this stays the only fault. The memory workload stalls disks. */
static void turn_bad(struct host *host)
{
    const bool disks_stall = scenario.memory_is_limited && scenario.persist != PERSIST_OFF;
    const bool is_alone = may_lose_a_node() && !disks_stall && chance(0.7);
    a_node_may_die = a_node_may_die || is_alone;
    bad_node_happen(host, is_alone);
    a_node_may_die = a_node_may_die && !is_alone;
}

/* ---- a node ends beside a slow one ---- */

/* These faults never ask what the views say of the slow node's copies. If the cluster has given a
 * copy up that it needs now, the checkers find the loss. */

static void stop_beside_slow_node(struct host *host)
{
    const struct host *slow = other_than(host);
    a_node_may_die = true;
    bad_node_begin(slow, (enum defect)draw(DEFECT_LATE, DEFECT_STARVED));
    fiber_sleep(draw(0, SLOW_TIME_MAX));
    stop_in_order(host);
    bad_node_cure(slow);
    fiber_sleep(BAD_NODE_FADE_TIME);
    a_node_may_die = false;
}

/* The node is only late. The other defects may outlast a lease, which rightly costs a copy. */
static void crash_beside_slow_node(struct host *host)
{
    struct client client = {.name = "operator", .is_steady = true};
    const struct host *slow = other_than(host);
    a_node_may_die = true;
    const bool keeps_keys =
        client_connect_to(&client, host) &&
        outcome_of(&client,
                   client_call(&client, "TORC.TENANT SET spared PREFIX spared: EVICT expiring")) ==
            OUTCOME_DONE;
    client_close(&client);
    if (keeps_keys) {
        bad_node_begin(slow, DEFECT_LATE);
        fiber_sleep(draw(SLOW_TIME_MAX / 2, SLOW_TIME_MAX));
        crash(host);
        bad_node_cure(slow);
        fiber_sleep(BAD_NODE_FADE_TIME);
    }
    a_node_may_die = false;
}

static void end_beside_slow_node(struct host *host)
{
    if (chance(0.5)) {
        stop_beside_slow_node(host);
    } else {
        crash_beside_slow_node(host);
    }
}

void faults_set_up_slow_neighbour(void)
{
    scenario.node_count = (unsigned)draw(3, 4);
    scenario.copies = 2;
    scenario.is_calm = false;
    scenario.memory_is_limited = false;
    scenario.allocations_fail = false;
    scenario.persist = PERSIST_OFF;
    scenario.pause_max = SECOND; /* so that the clients' steps last */
    APPEND(scenario.options, "--leave-timeout 3 ");
    prefers_slow_neighbour = true;
}

/* ---- choosing ---- */

static const struct fault {
    const char *name;
    void (*happen)(struct host *host); /* returns when it has ended */
    unsigned weight;
    bool loses_memory;
} faults[] = {{"crash", crash, 8, true},
              {"a thread crashes", crash_in_thread, 4, true},
              {"orderly stop", stop_in_order, 2, true},
              {"all nodes end", black_out, 20, true},
              {"allocations fail", fail_allocation, 12, true},
              {"a node joins", join, 1, false},
              {"pause", pause_process, 3, false},
              {"a thread stalls", stall_thread, 3, false},
              {"full disk", fill_disk, 1, false},
              {"bad disk", trouble_data_disk, 6, false},
              {"several bad disks", trouble_many_disks, 8, false},
              {"CLUSTER FAILOVER", take_over, 2, false},
              {"isolation", isolate, 3, false},
              {"cut link", cut_link, 2, false},
              {"bad link", degrade_link, 2, false},
              {"bad node", turn_bad, 5, false},
              {"connections are reset", reset_connections, 3, false}};

/* These need views and refills, which are what a slow disk delays. */
static const struct fault *choose_refill(void)
{
    const struct fault *chosen = NULL;
    do {
        chosen = &faults[draw_index(COUNT_OF(faults))];
    } while (chosen->happen != crash && chosen->happen != stop_in_order &&
             (chosen->happen != join || scenario.node_count == NODE_HOSTS));
    return chosen;
}

static void *let_one_happen(void *argument)
{
    (void)argument;
    const struct fault *chosen = NULL;
    unsigned weights = 0;
    for (const struct fault *at = faults; at < faults + COUNT_OF(faults); at++) {
        if ((!at->loses_memory || may_lose_a_node()) &&
            (at->happen != fail_allocation || scenario.allocations_fail) &&
            ((at->happen != trouble_data_disk && at->happen != trouble_many_disks &&
              at->happen != black_out) ||
             scenario.persist != PERSIST_OFF)) {
            const unsigned weight =
                at->weight *
                (at->happen == trouble_many_disks && scenario.disks_fail_together ? 20 : 1);
            weights += weight;
            chosen = draw_index(weights) < weight ? at : chosen;
        }
    }
    if (prefers_slow_neighbour && may_lose_a_node()) {
        static const struct fault preferred = {"a node ends beside a slow one",
                                               end_beside_slow_node, 0, true};
        prefers_slow_neighbour = false; /* once, because it takes long */
        chosen = &preferred;
    }
    if (machines_are_ordinary() && last_ended == 0 && may_lose_a_node()) {
        chosen = choose_refill();
    }
    struct host *host = scenario_any_host();
    trace("fault: %s, at %s", chosen->name, host->name);
    chosen->happen(host);
    trace("fault ends: %s, at %s", chosen->name, host->name);
    under_way--;
    last_ended = world_now();
    return NULL;
}

void faults_disturb(struct host *host)
{
    const struct fault *chosen = NULL;
    do {
        chosen = &faults[draw_index(COUNT_OF(faults))];
    } while (chosen->loses_memory || chosen->happen == join || chosen->happen == fill_disk ||
             chosen->happen == trouble_data_disk || chosen->happen == trouble_many_disks ||
             chosen->happen == stall_thread);
    trace("fault: %s, at %s", chosen->name, host->name);
    chosen->happen(host);
    trace("fault ends: %s, at %s", chosen->name, host->name);
}

void faults_happen(void)
{
    struct fiber *fibers[FAULTS_MAX];
    /* On ordinary machines a fault takes long, and a second one explains most errors. */
    const size_t count = draw(1, machines_are_ordinary() ? 2 : FAULTS_MAX);
    for (size_t i = 0; i < count; i++) {
        fiber_sleep(i == 0 ? draw(5 * MS, 100 * MS) : machines_stretch(draw(0, 3 * LEASE)));
        do {
            scenario_await_burst();
        } while (a_node_may_die);
        under_way++;
        fibers[i] = fiber_start(NULL, "fault", let_one_happen, NULL);
    }
    for (size_t i = 0; i < count; i++) {
        fiber_join(fibers[i]);
    }
    fiber_sleep(draw(0, LEASE) + machines_view_delay());
}
