/* Single commands over slots, which the node makes of simpler ones. They move things between keys,
 * and whoever looks must find each thing exactly once. Some sets also have a long member, which
 * never moves. It makes them large inputs, which stay in their slots. */
#include "tests/sim/real/scenario.h"

#include <string.h>

#define PLACES 3 /* keys of each type */
#define THINGS 4

static unsigned long_members; /* in all sets */

static void move(struct client *client)
{
    const unsigned from = draw_index(PLACES);
    const unsigned to = (from + 1 + draw_index(PLACES - 1)) % PLACES;
    switch (draw_index(3)) {
    case 0: client_queue(client, "SMOVE set:%u set:%u %u", from, to, draw_index(THINGS)); break;
    case 1: client_queue(client, "LMOVE row:%u row:%u LEFT RIGHT", from, to); break;
    default: client_queue(client, "RENAME baton:%u baton:%u", from, to); break;
    }
    const struct reply *reply = client_read(client);
    if (reply == NULL || strcmp(reply->text, "ERR no such key") != 0) {
        (void)outcome_of(client, reply);
    }
}

static void count_all(struct client *client)
{
    static const char *const commands[] = {"SCARD set", "LLEN row", "EXISTS baton"};
    const int64_t expected[] = {THINGS + long_members, THINGS, 1};
    const unsigned kind = draw_index(COUNT_OF(commands));
    client_queue(client, "MULTI");
    for (unsigned i = 0; i < PLACES; i++) {
        client_queue(client, "%s:%u", commands[kind], i);
    }
    client_queue(client, "EXEC");
    const struct reply *reply = client_read_exec(client, PLACES);
    int64_t sum = 0;
    for (size_t i = 0; reply != NULL && i < reply->count; i++) {
        sum += reply->items[i].number;
    }
    if (outcome_of(client, reply) == OUTCOME_DONE && sum != expected[kind]) {
        fail("moves", "%s adds up to %lld", commands[kind], (long long)sum);
    }
}

static void unite(struct client *client)
{
    const bool stores = chance(0.5);
    const struct reply *reply =
        client_call(client, "%s set:0 set:1 set:2", stores ? "SUNIONSTORE set:all" : "SUNION");
    if (outcome_of(client, reply) == OUTCOME_DONE &&
        (stores ? reply->number : (int64_t)reply->count) != THINGS + long_members) {
        fail("moves", "the union of the sets lacks a member");
    }
}

/* Each of these commands finds nothing, unless it sees a thing twice, or not at all. */
static void find_nothing(struct client *client)
{
    static const char *const commands[] = {
        "SINTERCARD 2 set:0 set:1", "ZINTERCARD 2 set:1 set:2", "SINTERSTORE set:none set:2 set:0",
        "SDIFF things set:0 set:1 set:2", "ZDIFFSTORE set:none 4 things set:2 set:1 set:0"};
    const char *command = commands[draw_index(COUNT_OF(commands))];
    const struct reply *reply = client_call(client, "%s", command);
    if (outcome_of(client, reply) == OUTCOME_DONE && (reply->number != 0 || reply->count != 0)) {
        fail("moves", "%s has found a member", command);
    }
}

/* Each command reads the result of the one before. */
static void store_twice(struct client *client)
{
    client_queue(client, "MULTI");
    client_queue(client, "SUNIONSTORE set:all set:0 set:1 set:2");
    client_queue(client, "SINTERSTORE set:all set:all things");
    client_queue(client, "ZUNIONSTORE set:sorted 1 set:all");
    client_queue(client, "EXEC");
    const struct reply *reply = client_read_exec(client, 3);
    if (outcome_of(client, reply) == OUTCOME_DONE && reply->items[2].number != THINGS) {
        fail("moves", "%lld things were stored", (long long)reply->items[2].number);
    }
}

static void combine(struct client *client)
{
    (chance(0.4) ? unite : chance(0.7) ? find_nothing : store_twice)(client);
}

static void step(struct client *client)
{
    (chance(0.55) ? move : chance(0.5) ? count_all : combine)(client);
}

static void start(struct client *client)
{
    must(client, client_call(client, "SADD set:0 0 1 2 3"));
    must(client, client_call(client, "SADD things 0 1 2 3"));
    long_members = 0;
    for (unsigned i = 0; i < PLACES; i++) {
        if (chance(0.5)) {
            must(client, client_call(client, "SADD set:%u #%u", i, (chance(0.8) ? 300 : 3000) + i));
            long_members++;
        }
    }
    must(client, client_call(client, "RPUSH row:0 0 1 2 3"));
    must(client, client_call(client, "SET baton:0 #%u", chance(0.7) ? 1 : 20000));
    scenario_add_client("mover", step);
    scenario_add_client("mover", step);
}

const struct workload moves_workload = {"moves", 0.2, start, count_all};
