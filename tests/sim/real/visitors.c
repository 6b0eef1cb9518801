/* Each visitor connects, increments a counter once, and closes. Some name themselves with
 * TORC.ONCE, as a new handle of libtorc does, and some do not wait for their reply. No increment
 * may be lost or doubled, and no node may keep a visitor's connection. */
#include "tests/sim/real/visitors.h"

#include <string.h>

#define ONE_RUN_IN 10
#define GATES 4 /* so many visitors are there at a time */
#define VISITS_MAX 400
#define COUNTERS 8
#define FIRST_ORIGIN 1000000 /* above those of once.c */
#define CLOSE_LIMIT (5 * SECOND)

static bool are_chosen;
static unsigned visits;
static struct {
    int64_t done, unknown;
} counters[COUNTERS];

void visitors_choose(void)
{
    are_chosen = world_seed() % ONE_RUN_IN == ONE_RUN_IN / 2; /* machines.c takes other seeds */
}

bool visitors_are_chosen(void)
{
    return are_chosen;
}

static void visit(struct client *client)
{
    const unsigned origin = FIRST_ORIGIN + visits++;
    const unsigned index = draw_index(COUNTERS);
    client_connect(client);
    (void)outcome_of(client, client_call(client, "CLIENT SETNAME visitor"));
    if (chance(0.5)) {
        client_queue(client, "TORC.ONCE %032x 1 1 0 INCR visits:%u", origin, index);
    } else {
        client_queue(client, "INCR visits:%u", index);
    }
    enum outcome outcome = OUTCOME_UNKNOWN;
    if (client->fd != 0 && chance(0.1)) {
        client_send(client);
    } else {
        outcome = outcome_of(client, client_read(client));
    }
    counters[index].done += outcome == OUTCOME_DONE;
    counters[index].unknown += outcome == OUTCOME_UNKNOWN || outcome == OUTCOME_PARTIAL;
    client_close(client);
}

static void admit_visitors(struct client *client)
{
    while (scenario.phase == PHASE_LOAD && visits < VISITS_MAX) {
        visit(client);
        fiber_wait(chance(0.8) ? draw(0, 300) : draw(0, scenario.pause_max / 2));
    }
}

static void start(struct client *client)
{
    (void)client;
    for (unsigned i = 0; i < GATES; i++) {
        scenario_add_listener("visitor", admit_visitors);
    }
}

static bool has_visitor(struct client *client, struct host *host)
{
    client_connect_to(client, host);
    return strstr(must(client, client_call(client, "CLIENT LIST"))->text, "name=visitor") != NULL;
}

static void check(struct client *client)
{
    const uint64_t began = world_now();
    for (unsigned i = 0; i < scenario.node_count; i++) {
        for (; has_visitor(client, host_at(i)); fiber_sleep(50 * MS)) {
            if (world_now() > began + CLOSE_LIMIT) {
                fail("visitors", "%s keeps a connection that is closed", host_at(i)->name);
            }
        }
    }
    for (unsigned i = 0; i < COUNTERS; i++) {
        const int64_t value = must(client, client_call(client, "GET visits:%u", i))->number;
        if (value < counters[i].done || value > counters[i].done + counters[i].unknown) {
            fail("visitors", "visits:%u is %ld after %ld increments, and %ld uncertain ones", i,
                 (long)value, (long)counters[i].done, (long)counters[i].unknown);
        }
    }
}

const struct workload visitors_workload = {"visitors", 0, start, check};
