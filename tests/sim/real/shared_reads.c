#include "tests/sim/real/shared_reads.h"

#include "node/bus/link.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/planted.h"
#include "tests/sim/real/scenario.h"

#include <stdlib.h>
#include <string.h>

#define NODES 3
#define READERS 12
#define PIPELINE_MAX 5
#define ROUND_EVERY (4 * MS) /* clients send together, so that a worker reads them in one round */

static int64_t newest; /* the greatest value of the counter that any client has been told */

bool __real_link_may_have_sent(const struct link *link, const struct link_request *request);
REPLACE(bool, link_may_have_sent, const struct link *link, const struct link_request *request)
{
    return !is_planted(JOINS_SENT_READ) && __real_link_may_have_sent(link, request);
}

void shared_reads_set_up(void)
{
    scenario = (struct scenario){
        .node_count = NODES, .copies = (unsigned)draw(1, 2), .threads = 1, .is_calm = true};
    fibers_init(10);
}

/* Checks a value of the counter against the least that it may be, and raises that. */
static void expect_at_least(const struct reply *reply, int64_t *least)
{
    if (reply->number < *least) {
        fail("shared reads", "a read returns %lld after %lld", (long long)reply->number,
             (long long)*least);
    }
    *least = reply->number;
    newest = reply->number > newest ? reply->number : newest;
}

/* GETRANGE reads the same value, but shares no request with GET. */
static void use_counter(struct client *client)
{
    static const char *const commands[] = {"GET {hot}n", "GETRANGE {hot}n 0 -1", "INCR {hot}n"};
    const unsigned count = chance(0.6) ? 1 : (unsigned)draw(2, PIPELINE_MAX);
    fiber_sleep(ROUND_EVERY - world_now() % ROUND_EVERY);
    int64_t least = newest;
    for (unsigned i = 0; i < count; i++) {
        client_queue(client, "%s", commands[chance(0.8) ? 0 : draw(1, 2)]);
        if (chance(0.3)) {
            client_send(client);
            fiber_sleep(draw(0, MS));
        }
    }
    for (unsigned i = 0; i < count; i++) {
        const struct reply *reply = client_read(client);
        if (outcome_of(client, reply) == OUTCOME_DONE) {
            expect_at_least(reply, &least);
        }
    }
}

/* Locks the slot for a while, so that its primary holds some reads, and lets others pass. */
static void change_in_a_transaction(struct client *client)
{
    fiber_sleep(draw(0, 4 * ROUND_EVERY));
    client_queue(client, "MULTI");
    client_queue(client, "INCR {hot}n");
    client_queue(client, "INCR other:%u", draw_index(8));
    client_queue(client, "EXEC");
    (void)outcome_of(client, client_read_exec(client, 2));
}

static void read_in_another_database(struct client *client)
{
    must(client, client_call(client, "SELECT 1"));
    fiber_sleep(ROUND_EVERY - world_now() % ROUND_EVERY);
    const struct reply *reply = client_call(client, "GET {hot}n");
    if (outcome_of(client, reply) == OUTCOME_DONE && reply->type != REPLY_NIL) {
        fail("shared reads", "a read gets the reply of another database");
    }
}

static long count_shared(struct client *client)
{
    long shared = 0;
    for (unsigned node = 0; node < NODES; node++) {
        client_connect_to(client, host_at(node));
        const char *info = must(client, client_call(client, "INFO torc"))->text;
        shared += strtol(strstr(info, "shared_reads:") + strlen("shared_reads:"), NULL, 10);
    }
    return shared;
}

void shared_reads_of_a_hot_key(struct client *client)
{
    must(client, client_call(client, "SET {hot}n 0"));
    faults_slow_all_links(3 * MS);
    for (unsigned i = 0; i < 3 * READERS; i++) {
        scenario_add_client("reader", use_counter)->is_steady = true;
    }
    for (unsigned i = 0; i < NODES; i++) {
        scenario_add_client("stranger", read_in_another_database)->is_steady = true;
    }
    scenario_add_client("writer", change_in_a_transaction)->is_steady = true;
    fiber_sleep(LEASE);
    faults_hand_over(client, scenario.copies > 1 ? 2 : 0);
    scenario_end_load(client);
    const long shared = count_shared(client);
    trace("%ld reads were shared", shared);
    if (shared == 0) {
        fail("shared reads", "no read was shared");
    }
}
