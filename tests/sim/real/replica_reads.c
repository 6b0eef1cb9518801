#include "tests/sim/real/replica_reads.h"

#include "node/core/node.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/scenario.h"

#include <string.h>

#define NODES 3
#define KEYS 8

static void connect_everywhere(struct client readers[NODES])
{
    for (unsigned i = 0; i < NODES; i++) {
        readers[i] = (struct client){.name = "reader", .is_steady = true};
        client_connect_to(&readers[i], host_at(i));
    }
}

static void close_all(struct client readers[NODES])
{
    for (unsigned i = 0; i < NODES; i++) {
        client_close(&readers[i]);
    }
}

static int64_t read_number(struct client *reader, const char *key)
{
    return must(reader, client_call(reader, "GET %s", key))->number;
}

static void expect_replica_reads(struct client *reader)
{
    if (strstr(must(reader, client_call(reader, "INFO torc"))->text, "replica_reads:0") != NULL) {
        fail("replicas", "a node has answered no read as a replica");
    }
}

/* Reads the key until the replica has been allowed to. */
static void warm_up(struct client *reader, const char *key)
{
    for (unsigned i = 0; i < 3; i++) {
        (void)read_number(reader, key);
        fiber_sleep(LEASE / 10);
    }
}

static void lead_all_slots(struct client *client)
{
    client_connect_to(client, host_at(0));
    must(client, client_call(client, "CLUSTER FAILOVER"));
    fiber_sleep(LEASE);
}

static void cut_off(const struct host *host, unsigned cuts)
{
    for (unsigned i = 0; i < NODES; i++) {
        if (host_at(i) != host) {
            network_route(host, host_at(i))->cuts = network_route(host_at(i), host)->cuts = cuts;
        }
    }
}

/* Sends what is queued, and lets that much time pass. The replies stay unread. */
static void send_and_sleep(struct client *client, uint64_t time)
{
    while (buf_size(&client->out) > 0) {
        client_send(client);
        fiber_sleep(time);
    }
}

void read_at_a_cut_off_replica(struct client *client)
{
    struct client readers[NODES];
    lead_all_slots(client);
    connect_everywhere(readers);
    must(client, client_call(client, "SET k 1"));
    warm_up(&readers[2], "k");
    expect_replica_reads(&readers[2]);
    cut_off(host_at(2), 1);
    must(client, client_call(client, "SET k 2"));
    if (outcome_of(&readers[2], client_call(&readers[2], "GET k")) == OUTCOME_DONE) {
        fail("replicas", "a node that is cut off answers a read");
    }
    cut_off(host_at(2), 0);
    close_all(readers);
    scenario_end_load(client);
}

void read_everywhere_after_writes(struct client *client)
{
    struct client readers[NODES];
    connect_everywhere(readers);
    for (unsigned round = 1; round <= 8 * KEYS; round++) {
        const char key[] = {(char)('a' + round % KEYS), '\0'};
        client_queue(client, "MULTI");
        client_queue(client, "SET %s 1", chance(0.5) ? "home" : key);
        client_queue(client, "SET %s %u", key, round);
        client_queue(client, "EXEC");
        must(client, client_read_exec(client, 2));
        for (unsigned i = 0; i < NODES; i++) {
            if (read_number(&readers[(round + i) % NODES], key) != round) {
                fail("replicas", "a read misses the transaction before it");
            }
        }
    }
    close_all(readers);
    scenario_end_load(client);
}

/* A transaction writes or reads x, and reads y. A write of y that it has not seen comes after it.
 * So once that write is answered, every copy of x is as new as the transaction has left it. */
void read_behind_a_transaction(struct client *client)
{
    struct client readers[NODES];
    connect_everywhere(readers);
    for (unsigned round = 1; round <= 4 * KEYS; round++) {
        const char x[] = {(char)('a' + draw_index(KEYS)), '\0'};
        const char y[] = {(char)('A' + draw_index(KEYS)), '\0'};
        const unsigned far = draw_index(NODES);
        const unsigned near = (far + 1 + draw_index(2)) % NODES;
        struct client *writer = &readers[NODES - far - near];
        const bool writes = chance(0.5);
        must(client, client_call(client, "MSET %s 0 %s 0", x, y));
        warm_up(&readers[far], x);
        struct route *slow = network_route(writer->host, host_at(far));
        slow->delay = LEASE / 10;
        struct client other = {.name = "other", .is_steady = true};
        client_connect_to(&other, writer->host);
        client_queue(&other, writes ? "EXISTS %s" : "INCR %s", x);
        send_and_sleep(&other, MS);
        client_queue(writer, "MULTI");
        client_queue(writer, writes ? "INCR %s" : "GET %s", x);
        client_queue(writer, "GET %s", y);
        client_queue(writer, "EXEC");
        send_and_sleep(writer, 3 * MS);
        must(&readers[near], client_call(&readers[near], "SET %s 1", y));
        const int64_t later = read_number(&readers[far], x);
        const struct reply *seen = must(writer, client_read_exec(writer, 2));
        if (seen->items[1].number == 0 && later < seen->items[0].number) {
            fail("replicas", "a read comes before a transaction, and after what follows that");
        }
        must(&other, client_read(&other));
        client_close(&other);
        slow->delay = 0;
    }
    close_all(readers);
    scenario_end_load(client);
}

/* A key of one letter from `first` on, whose slot `leader` leads and `replica` copies. */
static char find_key(char first, unsigned leader, unsigned replica)
{
    for (char key = first; key < first + 26; key++) {
        const uint16_t slot = slot_of_key((struct bytes){&key, 1});
        if (slot_leads(&host_at(leader)->node->slots[slot]) &&
            host_at(replica)->node->slots[slot].copy.attached) {
            return key;
        }
    }
    return first;
}

/* Like read_behind_a_transaction, but x and y share a request to a node that does not coordinate.
 * Only that node learns in time that a replica answers reads of x. */
void read_behind_shared_steps(struct client *client)
{
    struct client readers[NODES];
    connect_everywhere(readers);
    for (unsigned round = 0; round < 2 * NODES; round++) {
        const unsigned leader = round % NODES;
        const unsigned far = (leader + 1 + round / NODES) % NODES;
        const unsigned near = NODES - leader - far;
        const char x[] = {find_key('a', leader, far), '\0'};
        const char y[] = {find_key('A', leader, near), '\0'};
        struct client writer = {.name = "writer", .is_steady = true};
        client_connect_to(&writer, host_at(near));
        must(client, client_call(client, "MSET %s 0 %s 0", x, y));
        warm_up(&readers[far], x);
        struct route *slow = network_route(host_at(leader), host_at(far));
        slow->delay = LEASE / 10;
        client_queue(&writer, "MULTI");
        client_queue(&writer, "EXISTS %c", find_key('a', near, leader));
        client_queue(&writer, "INCR %s", x);
        client_queue(&writer, "GET %s", y);
        client_queue(&writer, "EXEC");
        send_and_sleep(&writer, 3 * MS);
        must(&readers[leader], client_call(&readers[leader], "SET %s 1", y));
        const int64_t later = read_number(&readers[far], x);
        const struct reply *seen = must(&writer, client_read_exec(&writer, 3));
        if (seen->items[2].number == 0 && later < seen->items[1].number) {
            fail("replicas", "a read comes before a transaction, and after what follows that");
        }
        client_close(&writer);
        slow->delay = 0;
    }
    close_all(readers);
    scenario_end_load(client);
}

static int64_t read_clock_ms(struct client *reader)
{
    const struct reply *time = must(reader, client_call(reader, "TIME"));
    return time->items[0].number * 1000 + time->items[1].number / 1000;
}

/* Each creates the key, which expires after so long. */
#define LASTS_MS 100000
static const char *const timed_writes[] = {
    "SET %s 1 PX %d", "EVAL `redis.call('set', KEYS[1], 1, 'px', ARGV[1])` 1 %s %d",
    "EVAL `redis.call('set', KEYS[2], 1, 'px', ARGV[1])` 2 home %s %d",
    ("EVAL `redis.call('set', KEYS[1], 1, 'px', ARGV[1]) redis.call('incr', KEYS[2])` "
     "2 %s other %d")};

/* A read that misses a write comes before it. So the write's time is not before that read. */
void read_before_a_timed_write(struct client *client)
{
    struct client readers[NODES];
    struct route *slow = network_route(host_at(0), host_at(2));
    lead_all_slots(client);
    connect_everywhere(readers);
    for (unsigned round = 0; round < KEYS; round++) {
        const char key[] = {(char)('a' + round), '\0'};
        struct client *writer = &readers[draw_index(2)];
        warm_up(&readers[2], key);
        slow->delay = LEASE / 10;
        const bool in_multi = round % 2 == 1;
        if (in_multi) {
            client_queue(writer, "MULTI");
        }
        client_queue(writer, timed_writes[draw_index(COUNT_OF(timed_writes))], key, LASTS_MS);
        if (in_multi) {
            client_queue(writer, "EXEC");
        }
        send_and_sleep(writer, LEASE / 20);
        const int64_t read_ms = read_clock_ms(&readers[2]);
        const bool is_missed = read_number(&readers[2], key) == 0;
        must(writer, in_multi ? client_read_exec(writer, 1) : client_read(writer));
        slow->delay = 0;
        const int64_t written_ms =
            must(client, client_call(client, "PEXPIRETIME %s", key))->number - LASTS_MS;
        if (is_missed && written_ms < read_ms) {
            fail("replicas", "a write has an earlier time than a read before it");
        }
    }
    expect_replica_reads(&readers[2]);
    close_all(readers);
    scenario_end_load(client);
}

static void write_and_read_far(struct client *client)
{
    static unsigned last_key;
    const unsigned key = ++last_key;
    struct client reader = {.name = "reader", .is_steady = true};
    client_connect_to(&reader, host_at(2));
    client_connect_to(client, host_at(draw_index(2)));
    client->is_steady = true;
    for (unsigned round = 1; scenario.phase == PHASE_LOAD; round++) {
        must(client, client_call(client, "SET moving:%u %u", key, round));
        if (must(&reader, client_call(&reader, "GET moving:%u", key))->number != round) {
            fail("replicas", "a read misses the write before it");
        }
        fiber_sleep(draw(0, 5 * MS));
    }
    client_close(&reader);
}

void read_at_a_former_owner(struct client *client)
{
    for (unsigned i = 0; i < 2 * KEYS; i++) {
        scenario_add_client("writer", write_and_read_far);
    }
    for (unsigned i = 0; i <= NODES; i++) {
        network_route(host_at(i), host_at(2))->delay = i == 2 ? 0 : LEASE / 15;
    }
    scenario_start_node(host_at(scenario.node_count++));
    healing_await(client);
    scenario_end_load(client);
}
