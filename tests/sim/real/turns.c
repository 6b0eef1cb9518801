#include "tests/sim/real/turns.h"

#include "tests/sim/real/faults.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/scenario.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NODES 3
#define SETTLED (20 * MS) /* after which a blocking command waits at all nodes */
#define TURN (100 * MS)   /* for which a value is reserved for a waiter */
#define AT_ONCE (90 * MS)
#define WAITERS 12

void turns_set_up(void)
{
    scenario = (struct scenario){.node_count = NODES, .copies = 3, .threads = 1, .is_calm = true};
    fibers_init(10);
}

void turns_set_up_one_copy(void)
{
    turns_set_up();
    scenario.copies = 1; /* so that a broken connection changes no view */
}

static void connect_to(struct client *client, const char *name, unsigned node)
{
    *client = (struct client){.is_steady = true};
    snprintf(client->name, sizeof(client->name), "%s", name);
    client_connect_to(client, host_at(node));
}

static const struct reply *read_within(struct client *client, uint64_t since, uint64_t limit)
{
    const struct reply *reply = must(client, client_read(client));
    if (world_now() - since > limit) {
        fail("turns", "%s is served after %.0f ms", client->name,
             (double)(world_now() - since) / MS);
    }
    return reply;
}

/* ---- lists ---- */

/* Waiters in the order of their arrival. A waiter without a connection has left the queue. */
struct queue {
    unsigned tag; /* of the lists' names, so that their slots vary with the seed */
    size_t count;
    struct client clients[WAITERS];
    const char *lists[WAITERS];
};

/* `lists` has a letter for each list, in the order of the command's keys: "a", "ba". */
static void queue_add(struct queue *queue, unsigned node, const char *lists)
{
    char keys[64] = "";
    for (const char *list = lists; *list != '\0'; list++) {
        APPEND(keys, " %c:%u", *list, queue->tag);
    }
    struct client *waiter = &queue->clients[queue->count];
    queue->lists[queue->count++] = lists;
    connect_to(waiter, "waiter", node);
    client_queue(waiter, "BLPOP%s 0", keys);
    client_listen(waiter, SETTLED);
}

/* Pushes one value to each list, atomically. The earliest waiters for those lists must get them. */
static void queue_push(struct queue *queue, struct client *client, const char *lists)
{
    const size_t count = strlen(lists);
    /* A waiter may take its first key's value before it hears of the second value. That value then
     * stays reserved until the waiter's turn is over. */
    const uint64_t limit = count == 1 ? AT_ONCE : TURN + AT_ONCE;
    const uint64_t began = world_now();
    if (count == 1) {
        must(client, client_call(client, "RPUSH %s:%u 1", lists, queue->tag));
    } else {
        client_queue(client, "MULTI");
        for (size_t i = 0; i < count; i++) {
            client_queue(client, "RPUSH %c:%u 1", lists[i], queue->tag);
        }
        client_queue(client, "EXEC");
        must(client, client_read_exec(client, count));
    }
    char left[4] = "";
    APPEND(left, "%s", lists);
    for (size_t i = 0; i < queue->count; i++) {
        struct client *waiter = &queue->clients[i];
        if (waiter->fd != 0 && strpbrk(left, queue->lists[i]) != NULL) {
            *strchr(left, read_within(waiter, began, limit)->items[0].text[0]) = '-';
            client_close(waiter);
        }
    }
}

static void serve_in_order_of_arrival(struct client *client)
{
    static const char *const choices[] = {"a", "b", "ab", "ba", "ab"};
    struct queue queue = {.tag = draw_index(1000)};
    for (unsigned i = 0; i < WAITERS; i++) {
        queue_add(&queue, i % NODES, choices[draw_index(COUNT_OF(choices))]);
    }
    for (unsigned pushed = 0; pushed < WAITERS;) {
        const unsigned at = draw_index(WAITERS);
        if (queue.clients[at].fd != 0) {
            const char *lists = queue.lists[at];
            queue_push(&queue, client, (char[]){lists[draw_index(strlen(lists))], '\0'});
            pushed++;
        }
    }
}

/* The first waiter is woken for both values. It takes one, and the next waiter gets the other. */
static void pass_on_a_second_value(struct client *client, unsigned node)
{
    struct queue queue = {.tag = draw_index(1000)};
    queue_add(&queue, node, "ab");
    queue_add(&queue, node, "ba");
    queue_add(&queue, node, "b");
    queue_push(&queue, client, "ab");
    queue_push(&queue, client, "b");
}

static void skip_a_client_that_is_gone(struct client *client, unsigned node)
{
    struct queue queue = {.tag = draw_index(1000)};
    queue_add(&queue, node, "ab");
    queue_add(&queue, node, "ab");
    queue_add(&queue, node, "a");
    client_close(&queue.clients[0]);
    fiber_sleep(SETTLED);
    queue_push(&queue, client, "a");
    queue_push(&queue, client, "a");
}

void turns_of_list_waiters(struct client *client)
{
    serve_in_order_of_arrival(client);
    for (unsigned node = 0; node < NODES; node++) {
        pass_on_a_second_value(client, node);
        skip_a_client_that_is_gone(client, node);
    }
    scenario_end_load(client);
}

/* ---- consumer groups ---- */

void turns_of_group_readers(struct client *client)
{
    struct client readers[6];
    const unsigned tag = draw_index(1000);
    must(client, client_call(client, "XGROUP CREATE a:%u g $ MKSTREAM", tag));
    must(client, client_call(client, "XGROUP CREATE b:%u g $ MKSTREAM", tag));
    for (unsigned i = 0; i < COUNT_OF(readers); i++) {
        char streams[64];
        if (chance(0.5)) {
            snprintf(streams, sizeof(streams), "a:%u >", tag);
        } else {
            snprintf(streams, sizeof(streams), "a:%u b:%u > >", tag, tag);
        }
        connect_to(&readers[i], "reader", draw_index(NODES));
        client_queue(&readers[i], "XREADGROUP GROUP g c%u BLOCK 0 STREAMS %s", i, streams);
        client_listen(&readers[i], 4 * SETTLED); /* a transaction creates the consumer first */
    }
    for (unsigned i = 0; i < COUNT_OF(readers); i++) {
        const uint64_t began = world_now();
        client_connect_to(client, host_at(i % NODES));
        must(client, client_call(client, "XADD a:%u * f %u", tag, i));
        (void)read_within(&readers[i], began, AT_ONCE);
        client_close(&readers[i]);
    }
    scenario_end_load(client);
}

/* ---- waiters whose slot is disturbed ---- */

/* Waiters keep their order at the new primary, and their timeouts do not begin again. */
void turns_after_a_hand_over(struct client *client)
{
    struct queue queue = {.tag = draw_index(1000)};
    struct client impatient;
    for (unsigned i = 0, first = draw_index(NODES); i < NODES; i++) {
        queue_add(&queue, (first + i) % NODES, "a");
        fiber_sleep(500 * MS); /* more than the clocks of their nodes drift apart */
    }
    connect_to(&impatient, "impatient", draw_index(NODES));
    const uint64_t due = world_now() + 2 * SECOND;
    client_queue(&impatient, "BLPOP a:%u 2", queue.tag);
    client_listen(&impatient, SETTLED);
    for (unsigned node = 0; node < NODES; node++) {
        client_connect_to(client, host_at(node));
        must(client, client_call(client, "CLUSTER FAILOVER"));
        fiber_sleep(LEASE);
    }
    /* Clocks may be off by a twelfth, and a worker looks at timeouts in ticks. */
    if (must(&impatient, client_read(&impatient))->type != REPLY_NIL || world_now() > due + LEASE) {
        fail("turns", "a hand-over has restarted a timeout");
    }
    client_close(&impatient);
    for (unsigned i = 0; i < queue.count; i++) {
        queue_push(&queue, client, "a");
    }
    scenario_end_load(client);
}

static bool is_led_by_first_node(struct client *client, unsigned tag)
{
    const int64_t slot = must(client, client_call(client, "CLUSTER KEYSLOT a:%u", tag))->number;
    const struct reply *rows = must(client, client_call(client, "CLUSTER SLOTS"));
    for (size_t i = 0; i < rows->count; i++) {
        const struct reply *row = rows->items[i].items;
        if (row[0].number <= slot && slot <= row[1].number) {
            return strcmp(row[2].items[0].text, host_at(0)->address) == 0;
        }
    }
    return false;
}

static void *pause_first_node(void *argument)
{
    faults_pause(host_at(0), 4 * SETTLED);
    return argument;
}

/* The primary stands still while two clients begin to wait. The earlier client's node has lost
 * its connection to the primary and must connect again, so its request arrives last. */
void turns_at_a_busy_node(struct client *client)
{
    struct queue queue = {.tag = draw_index(1000)};
    client_connect_to(client, host_at(2));
    while (!is_led_by_first_node(client, queue.tag)) {
        queue.tag++;
    }
    must(client, client_call(client, "DEL a:%u", queue.tag));
    struct fiber *pause = fiber_start(NULL, "pause", pause_first_node, NULL);
    for (unsigned i = 0; i < 50; i++) { /* so often that it hits each connection */
        network_reset_one(host_at(1), host_at(0));
    }
    fiber_sleep(MS);
    queue_add(&queue, 1, "a");
    queue_add(&queue, 2, "a");
    fiber_join(pause);
    fiber_sleep(LEASE); /* for the first request to arrive */
    queue_push(&queue, client, "a");
    queue_push(&queue, client, "a");
    scenario_end_load(client);
}

/* ---- long commands ---- */

#define LONG_COUNT 200       /* members or entries: so many go to a helper in the simulator */
#define LONG_TIME (400 * MS) /* for which the helpers stand still */

/* Work takes no simulated time. So the helpers are frozen, which makes their work long. */
static void freeze_helpers(void)
{
    for (unsigned node = 0; node < NODES; node++) {
        for (struct fiber *at = host_at(node)->process->threads; at != NULL; at = at->next_thread) {
            if (strcmp(at->name, "torc-helper") == 0) {
                fiber_freeze(at, LONG_TIME);
            }
        }
    }
}

static void serve_others_beside(struct client *client, const char *command)
{
    struct client busy;
    struct client counter;
    connect_to(&busy, "busy", draw_index(NODES));
    connect_to(&counter, "counter", draw_index(NODES));
    freeze_helpers();
    const uint64_t thawed = world_now() + LONG_TIME;
    client_queue(&busy, "%s", command);
    client_listen(&busy, SETTLED);
    client_queue(&counter, "DBSIZE"); /* it may wait for the busy slot, but nobody waits for it */
    client_send(&counter);
    for (unsigned i = 0; i < 3 * NODES; i++) {
        const uint64_t began = world_now();
        client_connect_to(client, host_at(i % NODES));
        client_queue(client, "SET other:%u 1", i);
        (void)read_within(client, began, AT_ONCE);
    }
    must(&busy, client_read(&busy));
    if (world_now() < thawed) {
        fail("turns", "a worker has executed `%s` itself", command);
    }
    must(&counter, client_read(&counter));
    client_close(&counter);
    client_close(&busy);
}

void turns_beside_long_commands(struct client *client)
{
    /* No key other:N is in the slot of {a} or of {b}. */
    static const char *const commands[] = {
        "ZUNIONSTORE {a}copy 1 {a}set",
        "XREAD BLOCK 0 STREAMS {a}stream 0",
        "XREADGROUP GROUP g c BLOCK 0 STREAMS {a}stream >",
        "ZUNIONSTORE {b}union 1 {a}set",
        "COPY {a}set {b}copy",
        "EVAL `return redis.call('ZRANGESTORE', KEYS[2], KEYS[1], 0, -1)` 2 {a}set {b}range",
        "RENAME {a}set {b}set"};
    must(client, client_call(client, "XGROUP CREATE {a}stream g 0 MKSTREAM"));
    for (unsigned i = 0; i < LONG_COUNT; i++) {
        client_queue(client, "ZADD {a}set %u member:%u", i, i);
        client_queue(client, "XADD {a}stream * f %u", i);
    }
    for (unsigned i = 0; i < 2 * LONG_COUNT; i++) {
        must(client, client_read(client));
    }
    for (size_t i = 0; i < COUNT_OF(commands); i++) {
        serve_others_beside(client, commands[i]);
        fiber_sleep(LEASE); /* replicas apply the result */
    }
    scenario_end_load(client);
}

/* A connection's requests overlap only once the node knows that its replies are small. */
static void warm_up(struct client *client)
{
    for (unsigned i = 0; i < 20; i++) {
        must(client, client_call(client, "MSET a 1 b 1"));
    }
}

/* `first` makes the key 10001 bytes long, and waits for a helper while its slot is handed over.
 * `second` appends a byte, and must not get to the new primary before it. */
static void keep_order_in_a_hand_over(struct client *client, const char *first, const char *second)
{
    struct client writer, reader, busy;
    client_connect_to(client, host_at(0));
    must(client, client_call(client, "DEL key other"));
    must(client, client_call(client, "CLUSTER FAILOVER"));
    fiber_sleep(LEASE);
    connect_to(&writer, "writer", 0);
    connect_to(&reader, "reader", 0);
    connect_to(&busy, "busy", 0);
    warm_up(&writer);
    freeze_helpers();
    /* A transaction then waits for the other slot, and has no task in its own. */
    client_queue(&busy, chance(0.5) ? "SETRANGE other 20000 x" : "PING");
    client_send(&busy);
    fiber_sleep(MS);
    client_queue(&writer, "%s", first);
    client_listen(&writer, SETTLED);
    client_connect_to(client, host_at(1));
    must(client, client_call(client, "CLUSTER FAILOVER"));
    fiber_sleep(draw(0, LONG_TIME / 2));
    client_queue(&reader, "EXISTS key"); /* the worker may learn the new route by this */
    client_send(&reader);
    fiber_sleep(MS);
    client_queue(&writer, "%s", second);
    must(&writer, client_read(&writer));
    if (must(&writer, client_read(&writer))->number != 10002) {
        fail("order", "`%s` has overtaken `%s`", second, first);
    }
    must(&reader, client_read(&reader));
    must(&busy, client_read(&busy));
    client_close(&busy);
    client_close(&reader);
    client_close(&writer);
    fiber_sleep(LEASE);
}

void turns_behind_a_long_command(struct client *client)
{
    keep_order_in_a_hand_over(client, "SETRANGE key 10000 x", "APPEND key y");
    for (unsigned i = 0; i < 2; i++) {
        keep_order_in_a_hand_over(client,
                                  "EVAL `redis.call('set', ARGV[1], 1) return "
                                  "redis.call('setrange', KEYS[1], 10000, 'x')` 1 key other",
                                  "EVAL `return redis.call('append', ARGV[1], 'y')` 1 key key");
    }
    scenario_end_load(client);
}

void turns_behind_a_held_write(struct client *client)
{
    for (unsigned i = 0; i < NODES * NODES; i++) {
        struct client writer;
        connect_to(&writer, "writer", i % NODES);
        warm_up(&writer);
        client_connect_to(client, host_at(i / NODES));
        must(client, client_call(client, "CLIENT PAUSE 20 WRITE"));
        client_queue(&writer, "XADD stream * field 1");
        client_queue(&writer, "XREAD BLOCK 100 STREAMS stream $");
        must(&writer, client_read(&writer));
        if (must(&writer, client_read(&writer))->type != REPLY_NIL) {
            fail("order", "XREAD takes an earlier entry of its own client for a new one");
        }
        client_close(&writer);
    }
    scenario_end_load(client);
}

/* ---- refills ---- */

void turns_set_up_five_nodes(void)
{
    scenario = (struct scenario){.node_count = 5, .copies = 2, .threads = 1};
    fibers_init(10);
}

/* A slot whose owners have both been down is served again once one has all its copies back. So a
 * transaction that waits for such a slot must not hold the slots that are to be sent. */
void turns_of_refills_beside_a_transaction(struct client *client)
{
    enum { KEYS = 100 };
    struct client writers[NODES];
    faults_set_apart(host_at(3), true);
    host_kill(host_at(4), true);
    fiber_sleep(4 * LEASE);
    for (unsigned key = 0; key < KEYS; key++) {
        client_connect_to(client, host_at(0));
        (void)outcome_of(client, client_call(client, "INCR key:%u", key));
    }
    for (unsigned i = 0; i < NODES; i++) {
        connect_to(&writers[i], "writer", i);
        for (unsigned round = 0; round < 3; round++) {
            client_queue(&writers[i], "MULTI");
            for (unsigned key = i; key < KEYS; key++) {
                client_queue(&writers[i], "INCR key:%u", key);
            }
            client_queue(&writers[i], "EXEC");
        }
        client_send(&writers[i]);
    }
    faults_set_apart(host_at(3), false);
    scenario_start_node(host_at(4));
    fiber_sleep(PROXY_TIMEOUT * 3 / 4);
    const char *info = must(client, client_call(client, "CLUSTER INFO"))->text;
    if (strstr(info, "nodes_down:0") == NULL || strstr(info, "nodes_syncing:0") == NULL) {
        fail("turns", "refills wait until a transaction times out");
    }
    for (unsigned i = 0; i < NODES; i++) {
        client_close(&writers[i]);
    }
    scenario_end_load(client);
}

/* ---- hot keys ---- */

#define HOT_CLIENTS 12
#define HOT_ROUNDS 10

static void *increment_hot_keys(void *argument)
{
    struct client *client = argument;
    client_connect(client);
    for (unsigned round = 0; round < HOT_ROUNDS; round++) {
        const bool is_reversed = chance(0.5);
        client_queue(client, "MULTI");
        for (unsigned i = 0; i < NODES; i++) {
            client_queue(client, "INCR hot:%u", is_reversed ? NODES - 1 - i : i);
        }
        client_queue(client, "EXEC");
        must(client, client_read_exec(client, NODES));
        must(client, client_call(client, "SET {hot:1}plain 1"));
    }
    client_close(client);
    return NULL;
}

static void *increment_some_hot_keys(void *argument)
{
    enum { KEYS = 12, KEYS_EACH = 4 };
    struct client *client = argument;
    client_connect(client);
    for (unsigned round = 0; round < HOT_ROUNDS; round++) {
        client_queue(client, "MULTI");
        for (unsigned i = 0; i < KEYS_EACH; i++) {
            client_queue(client, "INCR hot:%u", draw_index(KEYS));
        }
        client_queue(client, "EXEC");
        must(client, client_read_exec(client, KEYS_EACH));
    }
    client_close(client);
    return NULL;
}

static long count_restarts(struct client *client)
{
    static const char field[] = "transactions_restarted:";
    long count = 0;
    for (unsigned node = 0; node < NODES; node++) {
        client_connect_to(client, host_at(node));
        const char *info = must(client, client_call(client, "INFO stats"))->text;
        count += strtol(strstr(info, field) + strlen(field), NULL, 10);
    }
    return count;
}

static void run_hot_clients(struct client *client, void *(*run)(void *client), long restarts_max)
{
    struct client clients[HOT_CLIENTS];
    struct fiber *fibers[HOT_CLIENTS];
    for (unsigned i = 0; i < HOT_CLIENTS; i++) {
        clients[i] = (struct client){.name = "hot", .is_steady = true};
        fibers[i] = fiber_start(NULL, "hot", run, &clients[i]);
    }
    for (unsigned i = 0; i < HOT_CLIENTS; i++) {
        fiber_join(fibers[i]);
    }
    const long restarts = count_restarts(client);
    trace("%ld restarts", restarts);
    if (restarts >= restarts_max) {
        fail("turns", "%d transactions take %ld restarts", HOT_CLIENTS * HOT_ROUNDS, restarts);
    }
    scenario_end_load(client);
}

/* Transactions that want the same slots queue for them, and seldom restart each other. */
void turns_on_hot_keys(struct client *client)
{
    run_hot_clients(client, increment_hot_keys, HOT_CLIENTS * HOT_ROUNDS * 2 / 3);
}

/* The same holds if they have many home slots, and share only some of their slots. */
void turns_on_overlapping_keys(struct client *client)
{
    run_hot_clients(client, increment_some_hot_keys, HOT_CLIENTS * HOT_ROUNDS / 2);
}

/* ---- wake-ups ---- */

#define MANY_WORKERS 8
#define RELEASES 24
#define WOKEN (4 * MS) /* less than the 10 ms after which a tick would retry a request */

void turns_set_up_many_workers(void)
{
    turns_set_up_one_copy();
    scenario.threads = MANY_WORKERS;
    fibers_init(0); /* a few preemptions take as long as a tick */
}

/* The first tag from `tag` on whose key a:TAG the first node leads, or does not lead. */
static unsigned find_tag(struct client *client, unsigned tag, bool is_at_first_node)
{
    while (is_led_by_first_node(client, tag) != is_at_first_node) {
        tag++;
    }
    return tag;
}

static void queue_increments(struct client *client, unsigned first_tag, unsigned second_tag)
{
    client_queue(client, "MULTI");
    client_queue(client, "INCR a:%u", first_tag);
    client_queue(client, "INCR a:%u", second_tag);
    client_queue(client, "EXEC");
    client_send(client);
}

/* How often the workers that have no client were woken. */
static long count_unused_wakes(struct client *client)
{
    const char *text = must(client, client_call(client, "DEBUG WORKERS"))->text;
    long count = 0;
    for (const char *line = text; (line = strstr(line, " clients=0")) != NULL; line++) {
        count += strtol(strstr(line, " wakes=") + strlen(" wakes="), NULL, 10);
    }
    if (count == 0) { /* each view has woken all workers */
        fail("turns", "DEBUG WORKERS shows no worker without clients");
    }
    return count;
}

struct release_keys {
    unsigned held, beside, remote; /* tags; the first node leads the first two */
};

/* A transaction holds a slot while its step at another node is slow. A command waits for the slot,
 * or a transaction does, at its home or in a later step. */
static void wait_for_a_release(struct client *client, struct release_keys keys, unsigned kind)
{
    struct client waiter;
    connect_to(&waiter, "waiter", 0);
    const long wakes = count_unused_wakes(&waiter);
    queue_increments(client, keys.held, keys.remote);
    fiber_sleep(5 * MS);
    if (kind == 0) {
        client_queue(&waiter, "INCR a:%u", keys.held);
        client_send(&waiter);
    } else {
        queue_increments(&waiter, kind == 1 ? keys.held : keys.beside,
                         kind == 1 ? keys.beside : keys.held);
    }
    const int64_t before = must(client, client_read_exec(client, 2))->items[0].number;
    const uint64_t released = world_now();
    const struct reply *reply =
        must(&waiter, kind == 0 ? client_read(&waiter) : client_read_exec(&waiter, 2));
    if (world_now() - released > WOKEN) {
        fail("turns", "a waiter of kind %u goes on %.1f ms after the release", kind,
             (double)(world_now() - released) / MS);
    }
    if ((kind == 0 ? reply : &reply->items[kind - 1])->number != before + 1) {
        fail("turns", "a waiter of kind %u has not waited", kind);
    }
    if (count_unused_wakes(&waiter) != wakes) {
        fail("turns", "a release wakes a worker that has no client");
    }
    client_close(&waiter);
}

/* A released slot wakes the workers that wait for it, and no other. */
void turns_at_a_release(struct client *client)
{
    client_connect_to(client, host_at(0));
    must(client, client_call(client, "DEBUG WORKERS %u 1", MANY_WORKERS)); /* so no client moves */
    struct release_keys keys = {.held = find_tag(client, draw_index(1000), true)};
    keys.beside = find_tag(client, keys.held + 1, true);
    keys.remote = find_tag(client, keys.held, false);
    for (unsigned round = 0; round < RELEASES; round++) {
        for (unsigned node = 1; node < NODES; node++) {
            network_route(host_at(0), host_at(node))->delay = draw(15 * MS, 25 * MS);
        }
        wait_for_a_release(client, keys, round % 3);
        fiber_sleep(60 * MS); /* until the remote slot is free too */
    }
    scenario_end_load(client);
}
