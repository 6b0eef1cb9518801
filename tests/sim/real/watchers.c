#include "tests/sim/real/watchers.h"

#include "node/core/node.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/scenario.h"

#include <string.h>

#define KEYS 32 /* so many that each pair of three nodes has several */
#define DEFAULT_LEASE (2 * SECOND)
#define FAILOVER_TIME                                                                              \
    (100 * MS) /* with messages of up to 2 ms, and votes that take 4 ms to write */

void watchers_set_up_long_lease(void)
{
    scenario = (struct scenario){.node_count = 3,
                                 .copies = 2,
                                 .threads = 2,
                                 .lease = DEFAULT_LEASE,
                                 .persist = chance(0.5) ? PERSIST_OFF : PERSIST_EVERYSEC};
}

void watchers_set_up_files(void)
{
    scenario =
        (struct scenario){.node_count = 3, .copies = 2, .threads = 2, .persist = PERSIST_ALWAYS};
}

void watchers_set_up_five_nodes(void)
{
    watchers_set_up_files();
    scenario.node_count = 5;
}

/* The node that follows `host` by so many places. */
static struct host *after(const struct host *host, unsigned places)
{
    return host_at((host->index + places) % scenario.node_count);
}

static void send_increments(struct client *client)
{
    for (unsigned key = 0; key < KEYS; key++) {
        client_queue(client, "INCR key:%u", key);
    }
    client_send(client);
}

static void expect_counts(struct client *client, int64_t count)
{
    for (unsigned key = 0; key < KEYS; key++) {
        const struct reply *reply = must(client, client_read(client));
        if (reply->number != count) {
            fail("watchers", "key:%u is %lld, not %lld", key, (long long)reply->number,
                 (long long)count);
        }
    }
}

static void increment_all(struct client *client, int64_t count)
{
    send_increments(client);
    expect_counts(client, count);
}

/* Chooses the node that will die, and connects the client to the next node. All keys are 1 then. */
static struct host *choose_victim(struct client *client)
{
    struct host *victim = scenario_any_host();
    victim->watcher_delay = 0;
    client_connect_to(client, after(victim, 1));
    increment_all(client, 1);
    must(client, scenario.persist == PERSIST_OFF ? client_call(client, "PING")
                                                 : client_call(client, "SAVE"));
    return victim;
}

void watchers_fail_over_quickly(struct client *client)
{
    struct host *victim = choose_victim(client);
    fiber_sleep(
        draw(0, chance(0.5) ? DEFAULT_LEASE : 10 * DEFAULT_LEASE)); /* idle nodes tick seldom */
    send_increments(client);
    fiber_sleep(draw(0, 3 * MS));
    const uint64_t began = world_now();
    host_kill(victim, false);
    expect_counts(client, 2);
    increment_all(client, 3);
    const uint64_t took = world_now() - began;
    trace("the failover takes %.0f ms", (double)took / MS);
    if (took > FAILOVER_TIME) {
        fail("time limits", "the failover takes %.0f ms", (double)took / MS);
    }
    scenario_start_node(victim);
    scenario_end_load(client);
}

/* ---- only the end of the whole process counts ---- */

static void *kill_later(void *host)
{
    fiber_sleep(LEASE / 2);
    host_kill(host, false);
    return NULL;
}

void watchers_wait_for_all_threads(struct client *client)
{
    struct host *victim = choose_victim(client);
    struct client readers[KEYS];
    for (unsigned key = 0; key < KEYS; key++) {
        readers[key] = (struct client){.name = "reader", .is_steady = true};
        client_connect_to(&readers[key], victim);
    }
    host_end_control_thread(victim);
    struct fiber *killer = fiber_start(NULL, "fault", kill_later, victim);
    fiber_sleep(LEASE / 6);
    increment_all(client, 2);
    for (unsigned key = 0; key < KEYS; key++) {
        client_queue(&readers[key], "GET key:%u", key);
        client_send(&readers[key]);
    }
    for (unsigned key = 0; key < KEYS; key++) {
        const struct reply *reply = client_read(&readers[key]);
        if (outcome_of(&readers[key], reply) == OUTCOME_DONE && reply->number != 2) {
            fail("watchers", "a node that is ending answers with an old value of key:%u", key);
        }
        client_close(&readers[key]);
    }
    fiber_join(killer);
    scenario_start_node(victim);
    scenario_end_load(client);
}

void watchers_meet_the_next_run(struct client *client)
{
    struct host *victim = choose_victim(client);
    const uint64_t delay = draw(0, 8 * LEASE);
    victim->watcher_delay = delay;
    host_kill(victim, false);
    scenario_start_node(victim);
    for (int64_t count = 2; count < 12; count++) {
        increment_all(client, count);
        fiber_sleep(delay / 8);
    }
    scenario_end_load(client);
}

/* ---- which copies count afterwards ---- */

void watchers_leave_older_copies_behind(struct client *client)
{
    struct host *victim = choose_victim(client);
    const struct host *behind = after(victim, 2);
    faults_set_apart(behind, true);
    fiber_sleep(3 * LEASE);
    increment_all(client, 2);
    victim->watcher_delay = 10 * MS;
    host_kill(victim, false);
    faults_set_apart(behind, false);
    fiber_sleep(5 * LEASE);
    scenario_start_node(victim);
    healing_await(client);
    client_connect(client);
    increment_all(client, 3);
    scenario_end_load(client);
}

static const struct view_node *find_in(const struct view *view, const struct host *host)
{
    return &view->nodes[view_find(view, &host->node->id)];
}

void watchers_of_nodes_that_end_together(struct client *client)
{
    struct host *first = choose_victim(client);
    struct host *second = after(first, 2);
    fiber_sleep(LEASE + draw(0, LEASE));
    first->watcher_delay = 5 * MS; /* the last datagrams of both nodes have arrived by then */
    second->watcher_delay = draw(5 * MS, LEASE / 2);
    host_kill(first, false);
    host_kill(second, false);
    fiber_sleep(3 * LEASE);
    const struct view *view = after(first, 1)->node->view;
    const uint64_t last_up = find_in(view, first)->last_up;
    if (last_up == 0 || last_up != find_in(view, second)->last_up) {
        fail("watchers", "nodes that were killed together do not go down in one view");
    }
    scenario_start_node(first);
    scenario_start_node(second);
    healing_await(client);
    client_connect(client);
    increment_all(client, 2);
    scenario_end_load(client);
}
