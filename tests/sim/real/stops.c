#include "tests/sim/real/stops.h"

#include "node/core/node.h"
#include "ring/slot.h"
#include "tests/sim/real/causes.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/scenario.h"

#include <stdio.h>

#define WRITERS 6
#define POPPERS 4

/* The writes of one client, by their replies. */
struct tally {
    struct client client;
    int64_t done, uncertain;
};

static struct host *victim;
static struct tally writers[WRITERS], poppers[POPPERS];
static unsigned running;

static bool note_reply(struct tally *tally)
{
    const struct reply *reply = client_read(&tally->client);
    if (reply != NULL && reply->type == REPLY_NIL) {
        fail("stops", "a pop without a timeout ends empty");
    }
    const enum outcome outcome = outcome_of(&tally->client, reply);
    tally->done += outcome == OUTCOME_DONE;
    tally->uncertain += reply != NULL && outcome == OUTCOME_UNKNOWN;
    return reply != NULL;
}

/* Writes until the connection ends. Some writers keep several requests under way, so that the node
 * closes a socket with unread input. The last writer's requests are transactions. */
static void *write_on(void *argument)
{
    struct tally *tally = argument;
    const unsigned index = (unsigned)(tally - writers);
    client_connect_to(&tally->client, victim);
    for (unsigned ahead = index % 2 * 8;; ahead -= ahead > 0) {
        if (index == WRITERS - 1) {
            client_queue(&tally->client,
                         "EVAL `redis.call('incr', KEYS[2]) "
                         "return redis.call('rpush', KEYS[1], 1)` 2 list:%u other",
                         index);
        } else {
            client_queue(&tally->client, "RPUSH list:%u 1", index);
        }
        if (ahead == 0 && !note_reply(tally)) {
            break;
        }
    }
    running--;
    return NULL;
}

/* Each popper takes from the list of one writer. */
static void *pop_on(void *argument)
{
    struct tally *tally = argument;
    const unsigned index = (unsigned)(tally - poppers);
    client_connect_to(&tally->client, victim);
    do {
        client_queue(&tally->client, "BLPOP list:%u%s 0", index, index < 2 ? "" : " empty");
    } while (note_reply(tally));
    running--;
    return NULL;
}

static void start(struct tally *tally, const char *name, void *(*run)(void *argument))
{
    tally->client = (struct client){.name = "counter", .is_steady = true};
    running++;
    fiber_start(NULL, name, run, tally);
}

static void await_end(uint64_t limit)
{
    const uint64_t began = world_now();
    while (host_runs(victim) || running > 0) {
        if (world_now() > began + limit) {
            fail("stops", "%s waits too long for its clients", victim->name);
        }
        fiber_sleep(5 * MS);
    }
}

/* A write whose connection is closed by an orderly stop was either answered or not executed. */
void stops_answer_all_writes(struct client *client)
{
    victim = host_at(draw_index(scenario.node_count));
    network_route(victim, host_at(CLIENT_HOST))->delay = chance(0.5) ? 0 : draw(MS, 100 * MS);
    for (unsigned i = 0; i < WRITERS; i++) {
        start(&writers[i], "writer", write_on);
    }
    for (unsigned i = 0; i < POPPERS; i++) {
        start(&poppers[i], "popper", pop_on);
    }
    fiber_sleep(draw(110 * MS, 150 * MS));
    host_ask_to_stop(victim);
    await_end(5 * LEASE);
    network_route(victim, host_at(CLIENT_HOST))->delay = 0;
    scenario_start_node(victim);
    client_close(client);
    scenario_end_load(client);
    for (unsigned i = 0; i < WRITERS; i++) {
        const struct tally popped = i < POPPERS ? poppers[i] : (struct tally){0};
        const int64_t expected = writers[i].done - popped.done;
        const int64_t length = must(client, client_call(client, "LLEN list:%u", i))->number;
        if (length > expected + writers[i].uncertain || length < expected - popped.uncertain) {
            fail("stops", "list:%u has %ld elements, but the replies account for %ld", i,
                 (long)length, (long)expected);
        }
    }
}

void stops_set_up_one_node(void)
{
    scenario =
        (struct scenario){.node_count = 1, .copies = 1, .threads = 2, .persist = PERSIST_ALWAYS};
}

/* Clients that are blocked, paused, or do not read delay a stop only briefly. */
void stops_beside_stubborn_clients(struct client *client)
{
    static const char *const requests[] = {"BLPOP empty 0", "GET large", "SET paused 1"};
    struct client stubborn[COUNT_OF(requests)];
    victim = host_at(draw_index(scenario.node_count));
    client_connect_to(client, victim);
    must(client, client_call(client, "SET large #1000000"));
    for (size_t i = 0; i < COUNT_OF(requests); i++) {
        if (i == COUNT_OF(requests) - 1) {
            must(client, client_call(client, "CLIENT PAUSE 4000 WRITE"));
        }
        stubborn[i] = (struct client){.name = "stubborn", .is_steady = true};
        client_connect_to(&stubborn[i], victim);
        client_queue(&stubborn[i], "%s", requests[i]);
        client_send(&stubborn[i]);
        fiber_sleep(20 * MS);
    }
    host_ask_to_stop(victim);
    await_end(SECOND + 5 * LEASE);
    if (client_read(&stubborn[0]) != NULL) {
        fail("stops", "a pop without a timeout ends empty");
    }
    for (size_t i = 0; i < COUNT_OF(requests); i++) {
        client_close(&stubborn[i]);
    }
    fiber_sleep(4 * SECOND); /* until the pause has ended */
    scenario_start_node(victim);
    client_close(client);
    scenario_end_load(client);
}

/* ---- last copies ---- */

#define LEAVE_TIMEOUT_S 2
#define MOVE_TIME_S (12 * LEAVE_TIMEOUT_S)
#define MOVED_KEYS 600
#define MOVED_VALUE_SIZE 4000

void stops_set_up_slow_moves(void)
{
    scenario = (struct scenario){.node_count = 3, .copies = 1, .threads = 1};
    APPEND(scenario.options, "--leave-timeout %d ", LEAVE_TIMEOUT_S);
}

/* All keys are in one slot of the victim, so no view comes while they move. They are small keys, or
 * the fields of one large key. */
static void stop_with_a_large_slot(struct client *client, bool is_one_key, char tag[16])
{
    victim = host_at(draw_index(scenario.node_count));
    unsigned number = 0;
    do {
        snprintf(tag, 16, "{%u}", number++);
    } while (!slot_leads(&victim->node->slots[slot_of_key(bytes_of(tag))]));
    client_connect_to(client, victim);
    for (unsigned i = 0; i < MOVED_KEYS; i++) {
        must(client, client_call(client, is_one_key ? "HSET %s %u #%d" : "SET %s%u #%d", tag, i,
                                 MOVED_VALUE_SIZE));
    }
    must(client, client_call(client, "CONFIG SET migration-rate %d",
                             MOVED_KEYS * MOVED_VALUE_SIZE / MOVE_TIME_S));
    client_close(client);
    host_ask_to_stop(victim);
}

void stops_finish_a_long_move(struct client *client)
{
    char tag[16];
    const bool is_one_key = chance(0.5);
    stop_with_a_large_slot(client, is_one_key, tag);
    const uint64_t began = world_now();
    faults_await_stop(victim, 2 * MOVE_TIME_S * SECOND);
    if (world_now() < began + 2 * LEAVE_TIMEOUT_S * SECOND) {
        fail("stops", "the move has not outlasted --leave-timeout");
    }
    scenario_start_node(victim);
    scenario_end_load(client);
    const struct reply *count =
        is_one_key ? client_call(client, "HLEN %s", tag) : client_call(client, "DBSIZE");
    if (must(client, count)->number != MOVED_KEYS) {
        fail("stops", "an orderly stop has lost keys");
    }
}

/* The move stalls, because its rate falls to a byte a second. */
void stops_give_up_a_stalled_move(struct client *client)
{
    char tag[16];
    stop_with_a_large_slot(client, chance(0.5), tag);
    fiber_sleep(2 * LEAVE_TIMEOUT_S * SECOND);
    client_connect_to(client, victim);
    must(client, client_call(client, "CONFIG SET migration-rate 1"));
    client_close(client);
    causes_note(CAUSE_NETWORK, victim, LEAVE_TIMEOUT_S * SECOND); /* as a narrow link */
    faults_await_stop(victim, 3 * LEAVE_TIMEOUT_S * SECOND);
    if (victim->exit_code != EXIT_LOST_COPIES) {
        fail("stops", "a stop that gives up last copies exits with %d", victim->exit_code);
    }
    scenario_start_node(victim);
    scenario_end_load(client);
}
