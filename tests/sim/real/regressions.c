#include "tests/sim/real/regressions.h"

#include "node/core/node.h"
#include "tests/sim/real/disk.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/locks.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/scenario.h"

#include <stdio.h>
#include <string.h>

#define LONG_SIZE 10000 /* of a value that a helper reads */
#define COUNTED_KEYS 100
#define LOST_POPS 24

/* A script that finds a key of another slot is undone, and goes to the coordinator. The worker once
 * kept that result if the script was held meanwhile, and took its next long command for a script.
 */
static void cross_slots(struct client *client)
{
    const unsigned key = draw_index(4);
    (void)outcome_of(client, client_call(client,
                                         "EVAL `redis.call('incr', KEYS[1]) "
                                         "return redis.call('incr', ARGV[1])` 1 count:%u count:%u",
                                         key, (key + 1) % 4));
}

static void read_for_long(struct client *client)
{
    client_queue(client, "MULTI");
    client_queue(client, "GET long:%u", draw_index(2));
    client_queue(client, "GET long:%u", 2 + draw_index(2));
    client_queue(client, "EXEC");
    const struct reply *reply = must(client, client_read_exec(client, 2));
    if (reply->count != 2 || strlen(reply->items[1].text) != LONG_SIZE) {
        fail("errors", "%s gets other values", client->name);
    }
}

void scripts_beside_long_commands(struct client *client)
{
    for (unsigned i = 0; i < 4; i++) {
        must(client, client_call(client, "SET long:%u #%d", i, LONG_SIZE));
    }
    for (unsigned i = 0; i < 4; i++) {
        scenario_add_client("script", cross_slots);
        scenario_add_client("reader", read_for_long);
    }
    fiber_sleep(100 * MS);
    scenario_end_load(client);
}

static void lead_all_slots(struct client *client, struct host *host)
{
    client_connect_to(client, host);
    must(client, client_call(client, "CLUSTER FAILOVER"));
    fiber_sleep(LEASE);
}

/* A pop that began to wait before its node was deposed once kept the check of that lease. Long
 * after, it took a value at another node, and replied UNCERTAIN. */
void pop_at_a_node_that_was_deposed(struct client *client)
{
    struct client waiter = {.name = "waiter", .is_steady = true};
    lead_all_slots(client, host_at(1));
    client_connect_to(&waiter, host_at(1));
    client_queue(&waiter, "BLPOP bell 10");
    client_listen(&waiter, 10 * MS);
    lead_all_slots(client, host_at(0));
    faults_pause(host_at(1), 2 * LEASE);
    healing_await(client);
    must(client, client_call(client, "RPUSH bell 1"));
    must(&waiter, client_read(&waiter));
    client_close(&waiter);
    scenario_end_load(client);
}

/* A pop empties a list, but its replica never hears of that. A blocking pop once timed out beside
 * it and replied nil, although the failover brought the job back. */
void time_out_beside_a_lost_pop(struct client *client)
{
    struct client poppers[LOST_POPS];
    struct client waiters[LOST_POPS];
    bool found_nothing[LOST_POPS];
    lead_all_slots(client, host_at(1));
    for (unsigned i = 0; i < LOST_POPS; i++) {
        poppers[i] = (struct client){.name = "popper", .is_steady = true, .may_be_closed = true};
        waiters[i] = (struct client){.name = "waiter", .is_steady = true, .may_be_closed = true};
        must(client, client_call(client, "RPUSH jobs:%u 1", i));
        client_connect_to(&poppers[i], host_at(1));
        client_connect_to(&waiters[i], host_at(1 + i % 2)); /* at the primary, and through a peer */
    }
    network_route(host_at(1), host_at(0))->cuts++;
    for (unsigned i = 0; i < LOST_POPS; i++) {
        client_queue(&poppers[i], "LPOP jobs:%u", i);
        (void)client_read_within(&poppers[i], 2 * MS);
        client_queue(&waiters[i], "BLPOP jobs:%u 0.001", i);
        client_send(&waiters[i]);
    }
    fiber_sleep(LEASE / 4);
    for (unsigned i = 0; i < LOST_POPS; i++) {
        const struct reply *reply = client_read_within(&waiters[i], MS / 10);
        found_nothing[i] = reply != NULL && reply->type == REPLY_NIL;
        client_close(&poppers[i]);
        client_close(&waiters[i]);
    }
    client_close(client);
    fiber_sleep(MS);
    host_kill(host_at(1), true);
    fiber_sleep(3 * LEASE); /* or the pops would still arrive before the failover */
    network_route(host_at(1), host_at(0))->cuts--;
    scenario_start_node(host_at(1));
    healing_await(client);
    unsigned returned_count = 0;
    for (unsigned i = 0; i < LOST_POPS; i++) {
        const bool has_job = must(client, client_call(client, "LLEN jobs:%u", i))->number > 0;
        if (has_job && found_nothing[i]) {
            fail("queues", "a pop finds nothing beside the job in jobs:%u", i);
        }
        returned_count += has_job;
    }
    if (returned_count == 0) {
        fail("queues", "no pop was lost, so the scenario has missed its case");
    }
    scenario_end_load(client);
}

/* Each has a key of its own, whose value is 7. The first request changes nothing, and the second
 * one deletes the key. */
static const struct pair {
    const char *key;
    const char *requests[4];
    size_t checked;   /* the request whose reply ... */
    int64_t expected; /* ... is this, or ends with it */
} pairs[] = {
    {"a", {"GET a", "DEL a"}, 0, 7},
    {"b", {"SETNX b 1", "DEL b"}, 0, 0},
    {"c", {"MGET other c", "DEL c"}, 0, 7},
    {"d", {"MGET {d}other d", "DEL d"}, 0, 7},
    {"e", {"GET e", "DEL other e"}, 0, 7},
    {"f", {"MULTI", "GET f", "EXEC", "DEL f"}, 2, 7},
    {"g", {"GET g", "MULTI", "DEL g", "EXEC"}, 0, 7},
    {"h", {"GET h", "RENAME h {h}other"}, 0, 7},
    {"i", {"EVAL `return redis.call('get', KEYS[1])` 1 i", "DEL i"}, 0, 7},
    {"j", {"EVAL_RO `return redis.call('get', KEYS[1])` 1 j", "DEL j"}, 0, 7},
    {"k", {"GET k", "EVAL `redis.call('del', KEYS[1])` 1 k"}, 0, 7},
    {"l", {"MGET other {other}2", "GET l", "DEL l"}, 1, 7},
    {"m",
     {"EVAL `return redis.call('get', ARGV[1])` 1 home m",
      "EVAL `redis.call('del', ARGV[1])` 1 home m"},
     0,
     7},
    {"n", {"DEL {a}other {b}other n"}, 0, 1},
    /* These two are sent in bundles. The DEL has too many keys for a transaction. */
    {"o", {"MGET {a}other {b}other o", "DEL o"}, 0, 7},
    {"p", {"DEL 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 p"}, 0, 1},
};

static void check_pair(struct client *client, const struct pair *pair)
{
    for (size_t i = 0; i < COUNT_OF(pair->requests) && pair->requests[i] != NULL; i++) {
        const struct reply *reply = must(client, client_read(client));
        reply = reply->count > 0 ? &reply->items[reply->count - 1] : reply;
        if (i == pair->checked && reply->number != pair->expected) {
            fail("order", "`%s` has seen the write behind it", pair->requests[i]);
        }
    }
    if (must(client, client_call(client, "EXISTS %s", pair->key))->number != 0) {
        fail("order", "the key %s is still there", pair->key);
    }
}

/* The primary executes what it gets, and dies before a response has left. What had changed nothing
 * was once executed again, after the write behind it. */
void lose_responses(struct client *client)
{
    struct client clients[COUNT_OF(pairs)];
    struct route *back = network_route(host_at(1), host_at(0));
    lead_all_slots(client, host_at(1));
    for (size_t i = 0; i < COUNT_OF(pairs); i++) {
        clients[i] = (struct client){.is_steady = true};
        snprintf(clients[i].name, sizeof(clients[i].name), "client of %s", pairs[i].key);
        client_connect_to(&clients[i], host_at(0));
        must(&clients[i], client_call(&clients[i], "SET %s 7", pairs[i].key));
    }
    back->delay = LEASE; /* what is on the wire is lost with the power */
    const size_t first = draw_index(COUNT_OF(pairs)); /* the last ones may not get through */
    for (size_t sent = 0; sent < COUNT_OF(pairs); sent++) {
        const size_t i = (first + sent) % COUNT_OF(pairs);
        for (size_t j = 0; j < COUNT_OF(pairs[i].requests) && pairs[i].requests[j] != NULL; j++) {
            client_queue(&clients[i], "%s", pairs[i].requests[j]);
        }
        client_send(&clients[i]);
    }
    fiber_sleep(20 * MS);
    host_kill(host_at(1), true);
    for (size_t i = 0; i < COUNT_OF(pairs); i++) {
        check_pair(&clients[i], &pairs[i]);
        client_close(&clients[i]);
    }
    back->delay = 0;
    scenario_start_node(host_at(1));
    scenario_end_load(client);
}

/* A large reply travels in parts, and small ones pass it. If the primary dies meanwhile, the first
 * read was once repeated after the second. The key expires in between, which shows the order. */
void lose_a_large_reply(struct client *client)
{
    const bool is_split = chance(0.5);
    struct route *back = network_route(host_at(1), host_at(0));
    lead_all_slots(client, host_at(1));
    client_connect_to(client, host_at(0));
    must(client, client_call(client, "SET large #%u", 16 * REQUEST_LARGE));
    must(client, client_call(client, "PEXPIRE large %u", (unsigned)(LEASE / 2 / MS)));
    back->delay = 5 * MS;
    client_queue(client, is_split ? "MGET large a b" : "GET large");
    client_queue(client, chance(0.5) ? "EXISTS large a b" : "STRLEN large");
    client_send(client);
    fiber_sleep(draw(0, 20 * MS));
    host_kill(host_at(1), true);
    const struct reply *first = client_read(client);
    const bool was_gone = outcome_of(client, first) == OUTCOME_DONE &&
                          (is_split ? first->items : first)->type == REPLY_NIL;
    const struct reply *second = client_read(client);
    if (outcome_of(client, second) == OUTCOME_DONE && was_gone && second->number != 0) {
        fail("order", "a read finds the key that the read before it has missed");
    }
    back->delay = 0;
    scenario_start_node(host_at(1));
    scenario_end_load(client);
}

/* A transaction over slots that is refused leaves no outcome. So its earlier attempt at a former
 * primary may yet be made, as it once was after the client had been told of the refusal. A script
 * ends with a decision even if its write is refused, so it may tell of the refusal. */
void refuse_a_second_attempt(struct client *client)
{
    lead_all_slots(client, host_at(1));
    client_connect_to(client, host_at(0));
    must(client, client_call(client, "CONFIG SET min-replicas-to-write 3"));
    const bool is_script = !chance(0.5);
    const char *request =
        is_script ? "EVAL `redis.call('mset', 'a', 1, 'b', 1)` 2 a b" : "MSETNX a 1 b 1";
    const struct reply *first = client_call(client, "%s", request);
    if (first == NULL || strncmp(first->text, "NOREPLICAS", strlen("NOREPLICAS")) != 0) {
        fail("errors", "a first attempt is not refused");
    }
    client_queue(client, "%s", request);
    client_send(client);
    faults_pause(host_at(1), 3 * LEASE);
    const struct reply *second = client_read(client);
    const bool is_refused = is_script && second != NULL && strcmp(second->text, first->text) == 0;
    if (!is_refused && outcome_of(client, second) != OUTCOME_UNKNOWN) {
        fail("errors", "a second attempt speaks for the first");
    }
    healing_await(client);
    must(client, client_call(client, "CONFIG SET min-replicas-to-write 0"));
    scenario_end_load(client);
    if (is_refused && must(client, client_call(client, "EXISTS a b"))->number != 0) {
        fail("errors", "a script that was refused has written");
    }
}

/* A replica reports a skipped effect at once, but its acknowledgements wait for its disk. The
 * primary once looked too early, and never attached it again. */
void skip_before_a_sync(struct client *client)
{
    const uint16_t slot = slot_of_key(BYTES_LITERAL("k"));
    client_connect_to(client, host_at(0));
    must(client, client_call(client, "SET k 1"));
    for (unsigned i = 0; i < scenario.node_count; i++) {
        host_at(i)->node->slots[slot].copy.attached = false; /* as after a failed allocation */
        disk_misbehave(host_at(i), DISK_STALLS, 20 * MS);
    }
    for (unsigned i = 0; i < 2 * SLOT_COUNT; i++) { /* so that the stream waits for the disk */
        client_queue(client, "SET other:%u 1", i);
    }
    client_queue(client, "SET k 1");
    for (unsigned i = 0; i <= 2 * SLOT_COUNT; i++) {
        (void)outcome_of(client, client_read(client));
    }
    fiber_sleep(LEASE);
    for (unsigned i = 0; i < scenario.node_count; i++) {
        const struct copy *copy = &host_at(i)->node->slots[slot].copy;
        if (copy->role == COPY_FOLLOWER && !copy->attached) {
            fail("healing", "the replica is not attached again");
        }
    }
    must(client, client_call(client, "SET k 2"));
    scenario_end_load(client);
}

/* After a disk error the node takes writes again when it has written all slots. It once waited for
 * a script that had one of them, and that waited for a write. */
void fail_a_disk_under_a_script(struct client *client)
{
    struct client script = {.name = "script", .is_steady = true};
    client_connect_to(&script, host_at(0));
    client_queue(&script, "EVAL `redis.call('mset', KEYS[1], 1, KEYS[2], 1) "
                          "while #redis.call('keys', 'go') == 0 do end` 2 a b");
    client_send(&script);
    fiber_sleep(MS);
    client_connect_to(client, host_at(0));
    disk_misbehave(host_at(0), DISK_FAILS_SYNCS, 10 * MS);
    (void)outcome_of(client, client_call(client, "SET c 1"));
    fiber_sleep(20 * MS); /* the disk works again */
    for (unsigned i = 0; outcome_of(client, client_call(client, "SET go 1")) != OUTCOME_DONE; i++) {
        if (i == 10) {
            fail("healing", "the node takes no writes, though its disk works");
        }
        fiber_sleep(LEASE);
    }
    (void)outcome_of(&script, client_read(&script));
    client_close(&script);
    scenario_end_load(client);
}

/* A node syncs its files before it reads them. It once took a failure of that for damage, and
 * waited for its operator. */
void fail_syncs_at_a_start(struct client *client)
{
    must(client, client_call(client, "SET k 7"));
    client_close(client);
    host_kill(host_at(0), chance(0.5));
    disk_misbehave(host_at(0), DISK_FAILS_SYNCS, 3 * SECOND);
    scenario_start_node(host_at(0));
    fiber_sleep(6 * SECOND); /* the node also has to write its slots again */
    scenario_end_load(client);
    if (must(client, client_call(client, "GET k"))->number != 7) {
        fail("healing", "the key is lost");
    }
}

/* Writes the name of a key that the node leads. */
static void find_key_at(struct client *client, struct host *host, char key[16])
{
    client_connect_to(client, host);
    for (unsigned i = 0;; i++) {
        snprintf(key, 16, "key:%u", i);
        must(client, client_call(client, "SET %s 0", key));
        const int64_t slot = must(client, client_call(client, "CLUSTER KEYSLOT %s", key))->number;
        if (slot_leads(&host->node->slots[slot])) {
            return;
        }
    }
}

/* A transaction commits, and its home slot loses its only copy before the response has left. It was
 * once sent again, and executed twice in its other slot. */
void lose_the_home_slot(struct client *client)
{
    char home[16];
    char other[16];
    struct route *back = network_route(host_at(1), host_at(0));
    find_key_at(client, host_at(1), home);
    find_key_at(client, host_at(2), other);
    client_connect_to(client, host_at(0));
    must(client, client_call(client, "CONFIG SET proxy-timeout-ms 60000"));
    must(client, client_call(client, "MGET %s %s", home, other)); /* the links are open then */
    back->delay = LEASE;
    client_queue(
        client,
        "EVAL `redis.call('incr', KEYS[1]) redis.call('incr', KEYS[2] or ARGV[1])` %u %s %s",
        1 + draw_index(2), home, other);
    client_listen(client, 50 * MS);
    host_kill(host_at(1), true);
    back->delay = 0;
    scenario_start_node(host_at(1));
    (void)outcome_of(client, client_read(client));
    healing_await(client);
    if (must(client, client_call(client, "GET %s", other))->number > 1) {
        fail("transactions", "a transaction was executed twice");
    }
    scenario_end_load(client);
}

void many_keys_under_faults(struct client *client)
{
    many_keys_workload.start(client);
    faults_happen();
    scenario_end_load(client);
}

/* While no node was up, a command on all keys once had no parts, and was answered at once. */
void scan_during_a_restart(struct client *client)
{
    client_close(client);
    host_kill(host_at(0), false);
    scenario_start_node(host_at(0));
    for (const uint64_t until = world_now() + 3 * LEASE; world_now() < until; fiber_sleep(MS)) {
        client_connect(client);
        const struct reply *reply = client_call(client, "SCAN 0");
        if (outcome_of(client, reply) == OUTCOME_REFUSED &&
            strstr(reply->text, "no node") != NULL) {
            fail("all keys", "SCAN does not wait for the node");
        }
    }
    scenario_end_load(client);
}

static void refuse_event(struct client *client, const struct reply *push)
{
    if (strcmp(push->items[0].text, "message") == 0) {
        fail("messages", "%s hears of a write that no replica has", client->name);
    }
}

/* The primary executes a write that reaches no replica, and dies. */
void lose_a_write(struct client *client)
{
    struct client subscriber = {.name = "subscriber",
                                .needs_resp3 = true,
                                .is_steady = true,
                                .may_be_closed = true,
                                .on_push = refuse_event};
    struct route *routes[] = {network_route(host_at(1), host_at(0)),
                              network_route(host_at(1), host_at(2))};
    lead_all_slots(client, host_at(1));
    client_connect_to(&subscriber, host_at(1));
    client_queue(&subscriber, "SUBSCRIBE __keyevent@0__:set");
    must(&subscriber, client_call(&subscriber, "PING"));
    routes[0]->cuts = routes[1]->cuts = 1;
    client_queue(client, "SET lost 1");
    client_listen(client, MS);
    client_listen(&subscriber, LEASE / 2);
    client_close(client);
    client_close(&subscriber);
    host_kill(host_at(1), true);
    routes[0]->cuts = routes[1]->cuts = 0;
    scenario_start_node(host_at(1));
    scenario_end_load(client);
}

static void count_keys(struct client *client)
{
    const bool lists = chance(0.5);
    const struct reply *reply = client_call(client, lists ? "KEYS *" : "DBSIZE");
    if (reply == NULL) {
        return; /* the client has left */
    }
    must(client, reply);
    const int64_t count = lists ? (int64_t)reply->count : reply->number;
    if (count != COUNTED_KEYS) {
        fail("all keys", "%s finds %d keys of %d", client->name, (int)count, COUNTED_KEYS);
    }
}

/* A slot that changed hands during a command on all keys was once seen twice, or not at all. */
void count_keys_during_hand_overs(struct client *client)
{
    for (unsigned i = 0; i < COUNTED_KEYS; i++) {
        must(client, client_call(client, "SET counted:%u 1", i));
    }
    for (unsigned i = 0; i < 3; i++) {
        scenario_add_client("counter", count_keys);
    }
    for (unsigned i = 0; i < 3; i++) {
        client_connect_to(client, host_at(i));
        must(client, client_call(client, "CLUSTER FAILOVER"));
        fiber_sleep(LEASE / 4);
    }
    scenario_end_load(client);
}

static void note_message(struct client *client, const struct reply *push)
{
    if (strcmp(push->items[0].text, "message") == 0) {
        *(uint64_t *)client->context = world_now();
    }
}

/* The message of a client that had gone once left before its earlier write was done. */
void publish_and_hang_up(struct client *client)
{
    uint64_t heard = 0;
    struct client subscriber = {.name = "subscriber",
                                .needs_resp3 = true,
                                .is_steady = true,
                                .on_push = note_message,
                                .context = &heard};
    struct route *route = network_route(host_at(0), host_at(1));
    lead_all_slots(client, host_at(1));
    client_connect_to(&subscriber, host_at(0));
    client_queue(&subscriber, "SUBSCRIBE news");
    must(&subscriber, client_call(&subscriber, "PING"));
    client_connect_to(client, host_at(0));
    for (unsigned i = 0; i < 10; i++) { /* so that the node expects short replies, and reads on */
        must(client, client_call(client, "SET k 0"));
    }
    route->delay = LEASE / 8;
    const uint64_t written = world_now() + route->delay;
    client_queue(client, "PING"); /* its unread reply makes the close a reset */
    client_queue(client, "SET k 1");
    client_queue(client, "PUBLISH news k");
    client_send(client);
    fiber_sleep(LEASE / 16);
    client_close(client);
    client_listen(&subscriber, LEASE);
    if (heard < written) {
        fail("order", heard == 0 ? "the message is lost" : "the message overtakes the write");
    }
    route->delay = 0;
    client_close(&subscriber);
    scenario_end_load(client);
}

static void count_in_two_slots(struct client *client)
{
    client_queue(client, "MULTI");
    client_queue(client, "INCR {a}count");
    client_queue(client, "SET {b}value:%u #%u PX 500", draw_index(8), (unsigned)draw(1, 100));
    client_queue(client, "EXEC");
    (void)outcome_of(client, client_read_exec(client, 2));
}

/* A replica is paused until it is taken out, and misses transactions, expiry and a long effect. */
void catch_up_after_a_pause(struct client *client)
{
    lead_all_slots(client, host_at(0));
    must(client, client_call(client, "SET {a}large #1000000"));
    must(client, client_call(client, "SET {b}large #1000000"));
    fiber_sleep(LEASE); /* the histories begin */
    scenario_add_client("counter", count_in_two_slots);
    client_queue(client, "SET {a}long #%d", LONG_SIZE);
    client_queue(client, "APPEND {a}long x");
    client_queue(client, "COPY {a}long {a}copy");
    for (struct fiber *at = host_at(2)->process->threads; at != NULL; at = at->next_thread) {
        fiber_freeze(at, 3 * LEASE);
    }
    for (unsigned i = 0; i < 3; i++) {
        (void)outcome_of(client, client_read(client));
    }
    must(client, client_call(client, "BITOP NOT {a}inverted {a}long"));
    fiber_sleep(3 * LEASE);
    scenario_end_load(client);
    client_connect_to(client, host_at(2));
    const char *info = must(client, client_call(client, "INFO migration"))->text;
    if (strstr(info, "migration_catch_ups:0") != NULL) {
        fail("copies", "the paused node has caught up in no slot");
    }
}
