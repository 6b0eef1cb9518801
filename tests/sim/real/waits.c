#include "tests/sim/real/waits.h"

#include "tests/sim/real/healing.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/scenario.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define KEYS 16
#define NODES 3
#define SETTLED (20 * MS) /* after which a client that has sent its pop waits at all nodes */
#define AT_ONCE (90 * MS) /* less than the time for which a value is kept */
#define BURST 6

static void connect_waiter(struct client *waiter, unsigned node)
{
    *waiter = (struct client){.name = "waiter", .is_steady = true};
    client_connect_to(waiter, host_at(node));
}

static void send_pop(struct client *waiter, double timeout)
{
    char keys[KEYS * sizeof(" wait:99")] = "";
    for (unsigned key = 0; key < KEYS; key++) {
        APPEND(keys, " wait:%u", key);
    }
    client_queue(waiter, "BLPOP%s %.3f", keys, timeout);
}

static void begin_waiting(struct client *waiter, double timeout)
{
    send_pop(waiter, timeout);
    client_listen(waiter, SETTLED);
}

/* The key from which it has got a job, within so long from `since`. */
static unsigned read_job(struct client *waiter, uint64_t since, uint64_t limit)
{
    const struct reply *reply = must(waiter, client_read(waiter));
    if (reply->count != 2 || world_now() - since > limit) {
        fail("waits", "a client sleeps beside a job");
    }
    return (unsigned)reply->items[1].number;
}

static void push(struct client *client, unsigned key)
{
    must(client, client_call(client, "RPUSH wait:%u %u", key, key));
}

/* ---- slots that are locked ---- */

/* Writes two of the keys, and leaves them as they were. */
static void lock_slots(struct client *client)
{
    client_queue(client, "MULTI");
    for (unsigned i = 0; i < 2; i++) {
        const unsigned key = draw_index(KEYS);
        client_queue(client, "RPUSH wait:%u none", key);
        client_queue(client, "RPOP wait:%u", key);
    }
    client_queue(client, "EXEC");
    (void)outcome_of(client, client_read_exec(client, 4));
}

void waits_beside_transactions(struct client *client)
{
    struct client waiter;
    connect_waiter(&waiter, draw_index(NODES));
    for (unsigned i = 0; i < 3; i++) {
        scenario_add_client("locker", lock_slots);
    }
    for (unsigned round = 0; round < 8; round++) {
        const unsigned first = draw_index(KEYS - 1);
        push(client, KEYS - 1);
        push(client, first);
        for (unsigned i = 0; i < 2; i++) {
            send_pop(&waiter, 1);
            if (read_job(&waiter, 0, NEVER) != (i == 0 ? first : KEYS - 1)) {
                fail("waits", "a pop passes over a key with a job");
            }
        }
        send_pop(&waiter, 1);
        client_listen(&waiter, draw(0, 3 * MS));
        push(client, draw_index(KEYS));
        (void)read_job(&waiter, 0, NEVER);
    }
    client_close(&waiter);
    scenario_end_load(client);
}

/* ---- slots that move ---- */

/* Each gets a job at once, in the order in which they began to wait. */
static void serve_in_turn(struct client *client, struct client *waiters, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        push(client, draw_index(KEYS));
        (void)read_job(&waiters[i], world_now(), AT_ONCE);
    }
}

static void flush(struct client *client)
{
    must(client, client_call(client, "FLUSHALL"));
    fiber_sleep(SETTLED);
}

/* The other nodes keep some of their slots, where the old requests must wait no longer. */
static void add_node(struct client *client)
{
    scenario_start_node(host_at(scenario.node_count++));
    healing_await(client);
    client_connect_to(client, host_at(0));
}

static void lose_node(struct client *client)
{
    host_kill(host_at(NODES - 1), chance(0.5));
    fiber_sleep(4 * LEASE);
    must(client, client_call(client, "DBSIZE"));
    fiber_sleep(LEASE);
}

void waits_while_slots_move(struct client *client)
{
    static void (*const changes[])(struct client * client) = {flush, add_node, lose_node};
    struct client waiters[3];
    client_connect_to(client, host_at(0));
    for (size_t change = 0; change < COUNT_OF(changes); change++) {
        const unsigned node = draw_index(NODES - 1); /* one clock says how long each has waited */
        for (size_t i = 0; i < COUNT_OF(waiters); i++) {
            connect_waiter(&waiters[i], node);
            begin_waiting(&waiters[i], 5);
        }
        changes[change](client);
        serve_in_turn(client, waiters, COUNT_OF(waiters));
        for (size_t i = 0; i < COUNT_OF(waiters); i++) {
            client_close(&waiters[i]);
        }
    }
    scenario_end_load(client);
}

/* ---- values that are kept ---- */

static long count_pops(struct client *client)
{
    static const char field[] = "cmdstat_blpop:calls=";
    long count = 0;
    for (unsigned node = 0; node < NODES; node++) {
        client_connect_to(client, host_at(node));
        const char *at =
            strstr(must(client, client_call(client, "INFO commandstats"))->text, field);
        count += at == NULL ? 0 : strtol(at + strlen(field), NULL, 10);
    }
    return count;
}

/* Each node wakes the same clients. These must neither collide, nor leave a job lying. */
void waits_for_a_burst_of_jobs(struct client *client)
{
    struct client waiters[2 * BURST + 1];
    for (size_t i = 0; i < COUNT_OF(waiters); i++) {
        connect_waiter(&waiters[i], draw_index(NODES));
        begin_waiting(&waiters[i], 5);
    }
    const uint64_t began = world_now();
    for (unsigned i = 0, key = draw_index(KEYS); i < BURST; i++, key = (key + 3) % KEYS) {
        client_queue(client, "RPUSH wait:%u %u", key, key);
    }
    for (unsigned i = 0; i < BURST; i++) {
        must(client, client_read(client));
    }
    for (unsigned i = 0; i < BURST; i++) {
        (void)read_job(&waiters[i], began, AT_ONCE);
    }
    const long pops = count_pops(client);
    if (pops != BURST) {
        fail("waits", "%d jobs take %ld pops", BURST, pops);
    }
    for (size_t i = 0; i < COUNT_OF(waiters); i++) {
        client_close(&waiters[i]);
    }
    scenario_end_load(client);
}

/* A job is kept for a client whose node does not come for it. A pop must not reply null beside it.
 */
void waits_beside_a_stalled_waiter(struct client *client)
{
    struct client stalled;
    struct client next;
    struct route *route = network_route(host_at(1), host_at(0));
    client_connect_to(client, host_at(0));
    must(client, client_call(client, "CLUSTER FAILOVER"));
    fiber_sleep(LEASE);
    connect_waiter(&stalled, 1);
    connect_waiter(&next, 2);
    begin_waiting(&stalled, 5);
    begin_waiting(&next, 5);
    route->delay = LEASE / 5;
    const unsigned key = draw_index(KEYS);
    client_queue(client, "RPUSH wait:%u %u", key, key);
    client_listen(client, 5 * MS);
    struct client newcomer;
    connect_waiter(&newcomer, 0);
    send_pop(&newcomer, 0.001);
    (void)read_job(&newcomer, 0, NEVER);
    must(client, client_read(client));
    route->delay = 0;
    client_close(&newcomer);
    client_close(&next);
    client_close(&stalled);
    scenario_end_load(client);
}

/* ---- many clients at once ---- */

#define CROWD 200
#define RETRIES_MAX 100 /* for each client; without the queue they are over 200 */

struct request;
void __real_request_wake_waiting(struct request *request);

static unsigned long retries;

/* Each retry of a held request passes through this function. */
REPLACE(void, request_wake_waiting, struct request *request)
{
    retries++;
    __real_request_wake_waiting(request);
}

static size_t count_consumers(struct client *client)
{
    return must(client, client_call(client, "XINFO CONSUMERS {b}jobs g"))->count;
}

/* Each new consumer needs a transaction over the same two slots. The work must not grow with the
 * square of their number. Some clients hang up while they wait for their turn. */
void waits_of_a_crowd(struct client *client)
{
    static struct client readers[CROWD];
    must(client, client_call(client, "XGROUP CREATE {a}jobs g $ MKSTREAM"));
    must(client, client_call(client, "XGROUP CREATE {b}jobs g $ MKSTREAM"));
    for (unsigned i = 0; i < CROWD; i++) {
        connect_waiter(&readers[i], draw_index(NODES));
        client_queue(&readers[i], "XREADGROUP GROUP g c%u BLOCK 0 STREAMS {a}jobs {b}jobs > >", i);
    }
    retries = 0;
    for (unsigned i = 0; i < CROWD; i++) {
        client_send(&readers[i]);
    }
    for (unsigned i = 0; i < CROWD; i += 10) {
        client_close(&readers[i]);
    }
    for (size_t known = SIZE_MAX, count = 0; count != known; count = count_consumers(client)) {
        known = count;
        fiber_sleep(LEASE);
    }
    trace("%d readers take %lu retries", CROWD, retries);
    if (count_consumers(client) < CROWD - CROWD / 10 || retries > RETRIES_MAX * CROWD) {
        fail("waits", "%zu readers begin to wait, with %lu retries", count_consumers(client),
             retries);
    }
    for (unsigned i = 0; i < CROWD; i++) {
        client_close(&readers[i]);
    }
    scenario_end_load(client);
}

/* ---- a reply that is lost ---- */

#define CONNECTIONS_MAX 32 /* between two nodes */

/* A pop has taken its job, and is unblocked before its retry has asked the slot. It once replied
 * that nothing had come. With a pause, the primary holds the retry; without, the client's node. */
void waits_unblocked_after_a_lost_reply(struct client *client)
{
    struct client waiter;
    struct client unblocker;
    struct route *back = network_route(host_at(0), host_at(2));
    const bool pauses = chance(0.5);
    client_connect_to(client, host_at(0));
    must(client, client_call(client, "CLUSTER FAILOVER")); /* node 0 leads all slots */
    fiber_sleep(LEASE);
    connect_waiter(&waiter, 2);
    connect_waiter(&unblocker, 2);
    const int64_t id = must(&waiter, client_call(&waiter, "CLIENT ID"))->number;
    push(&waiter, 0);

    back->delay = LEASE / 3;
    client_queue(&waiter, "BLPOP wait:0 0");
    client_listen(&waiter, SETTLED);
    if (pauses) {
        must(client, client_call(client, "CLIENT PAUSE 1000 WRITE"));
    }
    for (unsigned i = 0; i < CONNECTIONS_MAX; i++) {
        network_reset_one(host_at(2), host_at(0));
    }
    fiber_sleep(pauses ? 2 * LEASE : MS);
    client_queue(&unblocker, "CLIENT UNBLOCK %lld", (long long)id);
    client_send(&unblocker);

    const struct reply *reply = client_read(&waiter);
    back->delay = 0;
    const bool got_nothing = outcome_of(&waiter, reply) == OUTCOME_DONE && reply->count == 0;
    client_close(&waiter);
    client_close(&unblocker);
    healing_await(client);
    if (got_nothing && must(client, client_call(client, "LLEN wait:0"))->number == 0) {
        fail("waits", "a pop has taken a job, and replies that there was none");
    }
    scenario_end_load(client);
}

/* ---- a wait that another client ends ---- */

#define SLOW_LINK (LEASE / 3)

/* The waiter's node has a slow link to the primary. `command` comes through the third node. Returns
 * how long it took. */
static uint64_t end_a_wait(struct client *client, unsigned home, const char *command)
{
    struct client waiter;
    struct client admin;
    connect_waiter(&waiter, home);
    connect_waiter(&admin, 1 - home);
    must(client, client_call(client, "ACL SETUSER app on nopass allkeys +@all"));
    must(&waiter, client_call(&waiter, "AUTH app any"));
    client_queue(&waiter, "BLPOP wait:0 0");
    client_listen(&waiter, LEASE);

    struct route *slow = network_route(host_at(home), host_at(2));
    const uint64_t began = world_now();
    slow->delay = SLOW_LINK;
    must(&admin, client_call(&admin, "%s", command));
    slow->delay = 0;
    client_close(&waiter);
    client_close(&admin);
    return world_now() - began;
}

void waits_ended_over_a_slow_link(struct client *client)
{
    static const char *const commands[] = {"CLIENT KILL USER app", "ACL DELUSER app",
                                           "ACL SETUSER app -blpop"};
    client_connect_to(client, host_at(2));
    must(client, client_call(client, "CLUSTER FAILOVER")); /* node 2 leads all slots */
    fiber_sleep(LEASE);
    for (size_t i = 0; i < sizeof(commands) / sizeof(*commands); i++) {
        (void)end_a_wait(client, chance(0.5), commands[i]);
        must(client, client_call(client, "RPUSH wait:0 job"));
        if (must(client, client_call(client, "DEL wait:0"))->number != 1) {
            fail("waits", "a client has taken a job after %s", commands[i]);
        }
    }
    fiber_sleep(LEASE);
    client_connect_to(client, host_at(1));
    must(client, client_call(client, "CONFIG SET proxy-timeout-ms 100"));
    if (end_a_wait(client, 1, commands[0]) >= SLOW_LINK) {
        fail("waits", "CLIENT KILL waits for longer than its limit");
    }
    must(client, client_call(client, "CONFIG SET proxy-timeout-ms 5000"));
    scenario_end_load(client);
}
