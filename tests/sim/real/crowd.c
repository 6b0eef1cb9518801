#include "tests/sim/real/crowd.h"

#include "tests/sim/real/ledgers.h"

#include <stdio.h>

#define NODES 3
#define COMMAND_TIME (5 * MS)
#define PATIENCE (250 * MS)

/* ---- crowds ---- */

struct crowd_member {
    struct client client;
    struct crowd *crowd;
    struct fiber *fiber;
    struct crowd_tally *tally; /* of the request that it has to send; NULL = none */
    struct crowd_member *below;
};

static void send_request(struct crowd_member *member)
{
    struct crowd *crowd = member->crowd;
    struct client *client = &member->client;
    client->deadline = world_now() + crowd->patience;
    if (client->fd != 0 ||
        client_connect_to(client, crowd->host != NULL ? crowd->host : scenario_any_host())) {
        member->tally->in_time += crowd->request(client);
    }
    struct crowd_member **stack = client->fd != 0 ? &crowd->idle : &crowd->closed;
    member->tally = NULL;
    member->below = *stack;
    *stack = member;
    crowd->busy--;
    fiber_wake(crowd->waiter);
}

static void *serve_crowd(void *argument)
{
    struct crowd_member *member = argument;
    for (;; fiber_wait(NEVER)) {
        if (member->tally != NULL) {
            send_request(member);
        }
    }
    return NULL;
}

static struct crowd_member *take_member(struct crowd *crowd)
{
    static unsigned count;
    struct crowd_member **stack = crowd->idle != NULL ? &crowd->idle : &crowd->closed;
    struct crowd_member *member = *stack;
    if (member != NULL) {
        *stack = member->below;
        return member;
    }
    member = world_allocate(sizeof(*member));
    *member = (struct crowd_member){.client.is_steady = true, .crowd = crowd};
    snprintf(member->client.name, sizeof(member->client.name), "crowd %u", ++count);
    member->fiber = fiber_start(NULL, "crowd", serve_crowd, member);
    return member;
}

const struct crowd_tally *crowd_offer(struct crowd *crowd, unsigned per_second, uint64_t time)
{
    struct crowd_tally *tally = world_allocate(sizeof(*tally));
    const uint64_t began = world_now();
    trace("the crowd offers %u requests a second", per_second);
    while (world_now() < began + time) {
        struct crowd_member *member = take_member(crowd);
        member->tally = tally;
        fiber_wake(member->fiber);
        crowd->busy++;
        const uint64_t next = began + ++tally->sent * SECOND / per_second;
        fiber_sleep(next > world_now() ? next - world_now() : 0);
    }
    return tally;
}

void crowd_end(struct crowd *crowd)
{
    crowd->waiter = fiber_self();
    while (crowd->busy > 0) {
        fiber_wait(NEVER);
    }
    crowd->waiter = NULL;
    for (struct crowd_member *member = crowd->idle; member != NULL; member = member->below) {
        client_close(&member->client);
    }
}

bool crowd_read(struct client *client)
{
    return outcome_of(client, client_call(client, "GET crowd:%u", draw_index(1000))) ==
           OUTCOME_DONE;
}

bool crowd_write(struct client *client)
{
    struct ledger_write *write = ledgers_begin_write(1);
    return ledgers_end_write(
        write, client,
        client_call(client, "RPUSH %s %u", ledger_key(write->parts[0].ledger), write->number));
}

/* ---- the scenario ---- */

void crowd_set_up(void)
{
    scenario = (struct scenario){.node_count = NODES,
                                 .copies = 2,
                                 .threads = 1,
                                 .lease = 2 * SECOND,
                                 .command_time = COMMAND_TIME};
}

static bool read_or_write(struct client *client)
{
    return chance(0.7) ? crowd_read(client) : crowd_write(client);
}

static void expect_all_in_time(const struct crowd_tally *tally, const char *when)
{
    if (tally->in_time != tally->sent) {
        fail("overload", "%u of %u requests are in time %s", tally->in_time, tally->sent, when);
    }
}

void crowd_gives_up(struct client *client)
{
    const unsigned capacity = NODES * SECOND / COMMAND_TIME; /* of reads */
    struct crowd crowd = {.request = read_or_write, .patience = PATIENCE};
    const struct crowd_tally *before = crowd_offer(&crowd, capacity / 4, SECOND);
    crowd_end(&crowd);
    expect_all_in_time(before, "without overload");
    const struct crowd_tally *surge = crowd_offer(&crowd, 2 * capacity, SECOND);
    crowd_end(&crowd);
    trace("%u of %u requests are in time", surge->in_time, surge->sent);
    if (surge->in_time > capacity * (SECOND + PATIENCE) / SECOND) {
        fail("simulator", "commands take no time: %u are answered", surge->in_time);
    }
    fiber_sleep(4 * SECOND); /* enough to execute all that were given up */
    const struct crowd_tally *after = crowd_offer(&crowd, capacity / 4, SECOND);
    crowd_end(&crowd);
    expect_all_in_time(after, "after the overload");
    scenario_end_load(client);
    ledgers_check(client);
}
