#include "tests/sim/real/once.h"

#include "node/core/node.h"
#include "ring/view/view.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/groups.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/ledgers.h"

#include <stdio.h>
#include <string.h>

#define ATTEMPTS_MAX 4

#define PUSH_ONE "`return redis.call('rpush', KEYS[1], ARGV[1])`"
/* The second key is not declared. */
#define PUSH_TWO                                                                                   \
    "`return {redis.call('rpush', KEYS[1], ARGV[1]), redis.call('rpush', ARGV[2], ARGV[1])}`"

struct sender {
    bool sends_scripts;
    unsigned origin;
    unsigned last_id;
};

/* Without a fault, only a change of key groups keeps a node from answering a repeated write. */
static bool is_hindered_by_groups(const struct reply *reply)
{
    return scenario.has_groups && reply != NULL && reply->type == REPLY_FAILURE &&
           strstr(reply->text, "key group") != NULL;
}

static void queue_write(struct client *client, const struct ledger_write *write, unsigned age_ms)
{
    const struct sender *sender = client->context;
    char words[256] = "";
    if (write->part_count == 2) {
        APPEND(words, "EVAL " PUSH_TWO " 1 %s %u", ledger_key(write->parts[0].ledger),
               write->number);
        APPEND(words, " %s", ledger_key(write->parts[1].ledger));
    } else {
        APPEND(words, "%s %s %u", sender->sends_scripts ? "EVAL " PUSH_ONE " 1" : "RPUSH",
               ledger_key(write->parts[0].ledger), write->number);
    }
    client_queue(client, "TORC.ONCE %032x %u %u %u %s", sender->origin, sender->last_id,
                 sender->last_id, age_ms, words);
}

/* NULL if the client does not learn what has become of this attempt. */
static const struct reply *attempt(struct client *client, const struct ledger_write *write,
                                   bool is_first)
{
    const unsigned age_ms = is_first ? 0 : 1 + (unsigned)((world_now() - write->span.began) / MS);
    client_connect(client);
    queue_write(client, write, age_ms);
    if (chance(0.25)) {
        client_send(client);
        fiber_sleep(draw(0, 2 * MS));
        client_close(client);
        return NULL;
    }
    const struct reply *reply = client_read(client);
    return !is_first && is_hindered_by_groups(reply) ? NULL : reply;
}

static void write_once(struct client *client)
{
    struct sender *sender = client->context;
    struct ledger_write *write = ledgers_begin_write(sender->sends_scripts && chance(0.3) ? 2 : 1);
    sender->last_id++;
    for (unsigned i = 0; i < ATTEMPTS_MAX; i++) {
        const struct reply *reply = attempt(client, write, i == 0);
        const enum outcome outcome = outcome_of(client, reply);
        if (outcome == OUTCOME_DONE && write->span.outcome == OUTCOME_DONE) {
            const struct reply *first = write->part_count == 1 ? reply : &reply->items[0];
            if (first->number != write->parts[0].replied) {
                fail("once", "write %u gets another reply when it is sent again", write->number);
            }
        } else if (outcome == OUTCOME_DONE || (outcome == OUTCOME_REFUSED && i == 0)) {
            (void)ledgers_end_write(write, client, reply); /* a later refusal tells nothing */
        }
        if (write->span.outcome == OUTCOME_REFUSED ||
            (write->span.outcome == OUTCOME_DONE && chance(0.6))) {
            return;
        }
        fiber_sleep(draw(0, chance(0.5) ? MS : 50 * MS));
        if (chance(0.5)) {
            client_close(client);
        }
    }
}

static void start(struct client *client)
{
    static unsigned origins;
    struct sender *sender = world_allocate(sizeof(*sender));
    (void)client;
    sender->origin = ++origins;
    sender->sends_scripts = chance(0.5);
    scenario_add_client("repeater", write_once)->context = sender;
}

const struct workload once_workload = {"TORC.ONCE", 0.25, start, ledgers_check};

void once_set_up_groups(void)
{
    scenario =
        (struct scenario){.node_count = 3, .copies = 2, .is_calm = chance(0.5), .has_groups = true};
    scenario.pause_max = scenario.is_calm ? 20 * MS : LEASE;
}

void once_beside_groups(struct client *client)
{
    for (unsigned i = 0; i < 4; i++) {
        start(client);
    }
    groups_start();
    if (!scenario.is_calm) {
        faults_happen();
    }
    groups_await_changes();
    scenario_end_load(client);
    ledgers_check(client);
}

/* A first attempt waits in its node's input while the key moves, and a retry is applied in the
 * former slot. The first attempt was once applied again in the new slot. */
void once_overtaken_by_a_retry(struct client *client)
{
    struct client first = {.name = "first attempt", .is_steady = true};
    struct client retry = {.name = "retry", .is_steady = true};
    static const unsigned sizes[] = {1, 600 * 1024, 3 * 1024 * 1024}; /* each takes another way */
    const unsigned size = sizes[draw(0, 2)];
    const char *push = chance(0.5) ? "RPUSH" : "EVAL " PUSH_ONE " 1";
    scenario.has_groups = true;
    client_connect_to(&first, host_at(0));
    client_connect_to(&retry, host_at(1));
    client_connect_to(client, host_at(0));
    if (chance(0.5)) { /* so that the key has two former slots */
        must(client, client_call(client, "TORC.GROUP ADD earlier PREFIXES late:"));
        must(client, client_call(client, "TORC.GROUP REMOVE earlier"));
    }
    client_queue(client, "TORC.GROUP ADD late PREFIXES late:");
    client_send(client);
    while (key_groups_step(host_at(0)->node->view->groups) != GROUPS_DRAIN) {
        fiber_sleep(MS / 4);
    }
    fiber_sleep(3 * MS); /* until the workers know */
    client_queue(&first, "TORC.ONCE %032x 1 1 0 %s late:0 #%u", 1u, push, size);
    client_listen(&first, MS);
    client_close(&first);
    const struct reply *reply =
        client_call(&retry, "TORC.ONCE %032x 1 1 1 %s late:0 #%u", 1u, push, size);
    /* A write that is itself a retry may be refused during a move, without any fault. */
    if (reply == NULL || strstr(reply->text, "keys are moving") == NULL) {
        (void)outcome_of(&retry, reply);
    }
    client_close(&retry);
    must(client, client_read(client));
    scenario_end_load(client);
    if (must(client, client_call(client, "LLEN late:0"))->number > 1) {
        fail("once", "a write is applied in the former slot of its key, and in the new one");
    }
}

/* The words before the key of a write that adds 1. */
static const char *draw_increment(void)
{
    return chance(0.5) ? "INCR" : "EVAL `return redis.call('incr', KEYS[1])` 1";
}

/* A first attempt lies in a cut link while its key joins a group and leaves it again. A retry is
 * applied in between. The first attempt was once applied too, back in the key's own slot. */
void once_delayed_past_two_moves(struct client *client)
{
    struct client first = {.name = "first attempt", .is_steady = true};
    const unsigned key = draw_index(100);
    const char *increment = draw_increment();
    scenario.has_groups = true;
    client_connect_to(&first, host_at(0));
    client_connect_to(client, host_at(1));
    must(&first, client_call(&first, "DEL late:%u", key)); /* so that the link is open */
    faults_set_apart(host_at(0), true);
    client_queue(&first, "TORC.ONCE %032x 1 1 0 %s late:%u", 1u, increment, key);
    client_listen(&first, LEASE + 100 * MS);
    client_close(&first);
    (void)outcome_of(client, client_call(client, "TORC.GROUP ADD late PREFIXES late:"));
    (void)outcome_of(client,
                     client_call(client, "TORC.ONCE %032x 1 1 500 %s late:%u", 1u, increment, key));
    (void)outcome_of(client, client_call(client, "TORC.GROUP REMOVE late"));
    faults_set_apart(host_at(0), false);
    scenario_end_load(client);
    if (must(client, client_call(client, "GET late:%u", key))->number > 1) {
        fail("once", "a write is applied in a group's slot, and again in its key's own slot");
    }
}

/* A first attempt is delayed before it reaches its node, for example in a proxy. Meanwhile a retry
 * is applied, and the key moves up to three times. The first attempt was once applied too. */
void once_delayed_on_its_way(struct client *client)
{
    static const char *const changes[] = {"ADD one PREFIXES late:", "REMOVE one",
                                          "ADD two PREFIXES late:"};
    const unsigned moves = (unsigned)draw(1, COUNT_OF(changes));
    const unsigned retried_at = draw_index(moves);
    const unsigned key = draw_index(100);
    const char *increment = draw_increment();
    scenario.has_groups = true;
    for (unsigned i = 0; i < moves; i++) {
        if (i == retried_at) {
            must(client,
                 client_call(client, "TORC.ONCE %032x 1 1 9 %s late:%u", 1u, increment, key));
        }
        must(client, client_call(client, "TORC.GROUP %s", changes[i]));
    }
    client_connect_to(client, scenario_any_host());
    if (must(client, client_call(client, "TORC.ONCE %032x 1 1 0 %s late:%u", 1u, increment, key))
            ->number != 1) {
        fail("once", "a first attempt is applied after its retry, in the key's new slot");
    }
    if (must(client, client_call(client, "TORC.ONCE %032x 2 2 0 %s late:%u", 1u, increment, key))
            ->number != 2) {
        fail("once", "a new write does not reach the slot of its key");
    }
    scenario_end_load(client);
}

/* ---- IDs that are settled in another slot ---- */

#define SETTLING_SENDERS 6
#define SETTLING_KEYS 20
#define UNSETTLED_KEYS 6 /* each sender's last writes, as if they were one pipeline */
#define FIRST_UNSETTLED (SETTLING_KEYS - UNSETTLED_KEYS + 1)

/* Each sender adds 1 to each key, and the key's number is the write's id. */
static const struct reply *add_one(struct client *client, unsigned origin, unsigned id,
                                   unsigned age_ms)
{
    const unsigned settled = id < FIRST_UNSETTLED ? id : FIRST_UNSETTLED;
    return client_call(client, "TORC.ONCE %032x %u %u %u INCR sum:%u", origin, id, settled, age_ms,
                       id);
}

/* Sends each write again: as a retry if it is not settled, and else as a delayed first attempt. */
static void repeat_all_writes(struct client *client)
{
    client_connect_to(client, host_at(0));
    for (unsigned id = 1; id <= SETTLING_KEYS; id++) {
        for (unsigned origin = 1; origin <= SETTLING_SENDERS; origin++) {
            const bool is_settled = id < FIRST_UNSETTLED;
            const struct reply *reply = add_one(client, origin, id, is_settled ? 0 : 1);
            if (is_settled && reply != NULL && strstr(reply->text, "UNCERTAIN the write") != NULL) {
                continue;
            }
            if (reply == NULL || reply->type == REPLY_FAILURE || reply->number != origin) {
                fail("once", "write %u of sender %u gets another reply when it is sent again", id,
                     origin);
            }
        }
    }
}

void once_set_up_settled_elsewhere(void)
{
    scenario = (struct scenario){.node_count = 3,
                                 .copies = 2,
                                 .threads = 2,
                                 .persist = chance(0.5) ? PERSIST_ALWAYS : PERSIST_OFF};
}

void once_settled_elsewhere(struct client *client)
{
    client_connect_to(client, host_at(0));
    for (unsigned origin = 1; origin <= SETTLING_SENDERS; origin++) {
        for (unsigned id = 1; id <= SETTLING_KEYS; id++) {
            must(client, add_one(client, origin, id, 0));
        }
    }
    /* The slot of the first key has had no later write of this sender. */
    const struct reply *reply = add_one(client, 1, 1, 0);
    if (reply == NULL || strstr(reply->text, "has been answered before") == NULL) {
        fail("once", "a write that is settled in other slots is not refused as such");
    }
    repeat_all_writes(client);

    /* The second node is then refilled with what the first has only from its own refill. */
    for (unsigned i = 1; i <= 2; i++) {
        host_kill(host_at(i), false);
        repeat_all_writes(client);
        scenario_start_node(host_at(i));
        healing_await(client);
        repeat_all_writes(client);
    }
    if (scenario.persist == PERSIST_ALWAYS) {
        for (unsigned i = 0; i < scenario.node_count; i++) {
            host_kill(host_at(i), false);
        }
        client_close(client);
        for (unsigned i = 0; i < scenario.node_count; i++) {
            scenario_start_node(host_at(i));
        }
        healing_await(client);
        repeat_all_writes(client);
    }
    scenario_end_load(client);
    for (unsigned id = 1; id <= SETTLING_KEYS; id++) {
        if (must(client, client_call(client, "GET sum:%u", id))->number != SETTLING_SENDERS) {
            fail("once", "the writes to sum:%u are not applied once each", id);
        }
    }
}
