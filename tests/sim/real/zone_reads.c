#include "tests/sim/real/zone_reads.h"

#include "node/bus/window.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/zone_read.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/planted.h"
#include "tests/sim/real/scenario.h"

#include <string.h>

#define NODES 4
#define ZONES 2
#define COUNTERS 12
#define CLIENTS 10
#define PIPELINE_MAX 5

static int64_t newest[COUNTERS]; /* the greatest value that any client has been told */
static unsigned zone_read_count;

bool __real_zone_read_may_be_ahead(const struct request *whole, uint16_t slot);
REPLACE(bool, zone_read_may_be_ahead, const struct request *whole, uint16_t slot)
{
    return !is_planted(WRITE_PASSES_READ) && __real_zone_read_may_be_ahead(whole, slot);
}

uint16_t __real_zone_read_find_replica(const struct request *whole, const struct command *command,
                                       uint16_t slot);
REPLACE(uint16_t, zone_read_find_replica, const struct request *whole,
        const struct command *command, uint16_t slot)
{
    struct connection *connection = is_planted(READ_PASSES_WRITE) ? whole->connection : NULL;
    struct request *first = connection == NULL ? NULL : connection->unfinished;
    if (connection != NULL) {
        connection->unfinished = (struct request *)(uintptr_t)whole;
    }
    const uint16_t peer = __real_zone_read_find_replica(whole, command, slot);
    if (connection != NULL) {
        connection->unfinished = first;
    }
    zone_read_count += peer != PEER_NONE;
    return peer;
}

void zone_reads_set_up(void)
{
    scenario = (struct scenario){.node_count = NODES,
                                 .copies = ZONES,
                                 .zones = ZONES,
                                 .threads = (unsigned)draw(1, 2),
                                 .pause_max = 20 * MS};
    fibers_init(10);
}

void zone_reads_set_up_long_lease(void)
{
    zone_reads_set_up();
    scenario.lease = 2 * SECOND;
}

void zone_reads_set_up_faults(void)
{
    scenario.node_count = (unsigned)draw(NODES, NODE_HOSTS);
    scenario.copies = scenario.zones = ZONES;
    scenario.is_calm = false;
    scenario.pause_max = draw(200 * MS, 600 * MS);
    scenario.has_groups = chance(0.2);
}

/* `least`: the counter's value when the request before this one took effect, or earlier. */
static void check_value(int64_t *least, unsigned counter, int64_t value, bool is_write)
{
    if (value < least[counter] + is_write) {
        fail("zone reads", "a %s returns %lld after %lld", is_write ? "write" : "read",
             (long long)value, (long long)least[counter]);
    }
    least[counter] = value;
    newest[counter] = value > newest[counter] ? value : newest[counter];
}

static void use_counters(struct client *client)
{
    enum { GET, MGET, INCR } kinds[PIPELINE_MAX];
    int64_t least[COUNTERS];
    const unsigned count = chance(0.6) ? 1 : (unsigned)draw(2, PIPELINE_MAX);
    const unsigned first = draw_index(COUNTERS);
    memcpy(least, newest, sizeof(least));
    for (unsigned i = 0; i < count; i++) {
        kinds[i] = chance(count == 1 ? 0.02 : 0.3) ? INCR : chance(0.7) ? GET : MGET;
        if (kinds[i] == MGET) {
            client_queue(client, "MGET n0 n1 n2 n3 n4 n5 n6 n7 n8 n9 n10 n11");
        } else {
            client_queue(client, "%s n%u", kinds[i] == GET ? "GET" : "INCR", first);
        }
        if (chance(0.3)) {
            client_send(client);
            fiber_sleep(draw(0, MS));
        }
    }
    for (unsigned i = 0; i < count; i++) {
        const struct reply *reply = client_read(client);
        if (outcome_of(client, reply) != OUTCOME_DONE) {
            continue;
        }
        for (unsigned j = 0; kinds[i] == MGET && j < COUNTERS; j++) {
            check_value(least, j, reply->items[j].number, false);
        }
        if (kinds[i] != MGET) {
            check_value(least, first, reply->number, kinds[i] == INCR);
        }
    }
}

static void create_counters(struct client *client)
{
    for (unsigned i = 0; i < COUNTERS; i++) {
        must(client, client_call(client, "SET n%u 0", i));
    }
}

void zone_reads_keep_order(struct client *client)
{
    create_counters(client);
    for (unsigned i = 0; i < CLIENTS; i++) {
        scenario_add_client("reader", use_counters)->is_steady = true;
    }
    for (unsigned round = 0; round < 3; round++) {
        faults_slow_all_links(chance(0.5) ? MS : 8 * MS);
        fiber_sleep(LEASE / 2);
    }
    faults_disturb(scenario_any_host());
    scenario_end_load(client);
    if (zone_read_count == 0) {
        fail("zone reads", "no read has gone to a replica");
    }
}

/* The link inside a zone is cut. The voters hear both nodes, so no view helps the readers. */
void zone_reads_leave_a_silent_replica(struct client *client)
{
    const struct host *neighbour = host_at(ZONES);
    create_counters(client);
    client_connect_to(client, host_at(0));
    unsigned counter = COUNTERS;
    for (unsigned i = 0; i < 4 * COUNTERS && counter == COUNTERS; i++) {
        const unsigned before = zone_read_count;
        must(client, client_call(client, "GET n%u", i % COUNTERS));
        counter = zone_read_count > before ? i % COUNTERS : counter;
    }
    if (counter < COUNTERS) { /* or else no counter is placed so */
        const uint64_t began = world_now();
        network_route(host_at(0), neighbour)->cuts++;
        must(client, client_call(client, "GET n%u", counter));
        for (unsigned i = 0; i < 10; i++) { /* only the first read has to wait */
            must(client, client_call(client, "GET n%u", counter));
        }
        network_route(host_at(0), neighbour)->cuts--;
        if (world_now() > began + 2 * WINDOW_SILENCE_US) {
            fail("zone reads", "reads wait %.0f ms for a replica",
                 (double)(world_now() - began) / MS);
        }
    }
    scenario_end_load(client);
}
