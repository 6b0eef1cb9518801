#include "tests/sim/real/given_up.h"

#include "node/os/net.h"
#include "node/requests/machine/waiting_writes.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/planted.h"
#include "tests/sim/real/scenario.h"

#define NODES 3
#define KEYS 12 /* of each kind, so that the node that is cut off leads some */
#define LONG_LEASE (2000 * MS)
#define TIMEOUT_MIN (300 * MS) /* of the clients; well before the failover */
#define TIMEOUT_MAX (900 * MS)

enum net_presence __real_net_ask_presence(int fd);
REPLACE(enum net_presence, net_ask_presence, int fd)
{
    return is_planted(GIVEN_UP_IS_MADE) ? NET_BACKED_UP : __real_net_ask_presence(fd);
}

struct waiting_writes __real_waiting_writes_of(struct connection *connection);
REPLACE(struct waiting_writes, waiting_writes_of, struct connection *connection)
{
    struct waiting_writes writes = __real_waiting_writes_of(connection);
    writes.only_delete = writes.only_delete && !is_planted(DELETION_WITHDRAWN);
    return writes;
}

void given_up_set_up(void)
{
    scenario = (struct scenario){.node_count = NODES, .copies = 2, .lease = LONG_LEASE};
}

/* The clients of one key of each kind. */
struct writers {
    struct client setting, deleting, hasty;
};

static void connect_writers(struct writers *writers, struct host *host)
{
    struct client *all[] = {&writers->setting, &writers->deleting, &writers->hasty};
    for (size_t i = 0; i < COUNT_OF(all); i++) {
        *all[i] = (struct client){.name = "writer", .is_steady = true};
        client_connect_to(all[i], host);
        must(all[i], client_call(all[i], "PING"));
    }
}

static void send_all(struct client *writer)
{
    while (buf_size(&writer->out) > 0) {
        client_send(writer);
    }
}

static void begin_writes(struct writers *writers, unsigned key)
{
    if (key % 3 == 0) {
        client_queue(&writers->setting, "SET set:%u 1", key);
    } else if (key % 3 == 1) {
        client_queue(&writers->setting, "MSET other:%u 1 set:%u 1", key, key);
    } else {
        client_queue(&writers->setting, "EVAL `redis.call('set', KEYS[2], 1)` 2 other:%u set:%u",
                     key, key);
    }
    send_all(&writers->setting);
    client_queue(&writers->deleting, "DEL deleted:%u", key);
    send_all(&writers->deleting);
    client_queue(&writers->hasty, "SET hasty:%u 1", key);
    send_all(&writers->hasty);
    client_close(&writers->hasty);
}

static void check_keys(struct client *client, unsigned key)
{
    if (must(client, client_call(client, "GET set:%u", key))->number != 2) {
        fail("given up", "a write that its client gave up has overwritten a later one");
    }
    if (must(client, client_call(client, "EXISTS deleted:%u", key))->number != 0) {
        fail("given up", "a deletion was dropped");
    }
    if (must(client, client_call(client, "GET hasty:%u", key))->number != 1) {
        fail("given up", "the write of a client that has closed at once was dropped");
    }
}

void given_up_writes(struct client *client)
{
    const unsigned first = (unsigned)draw_index(NODES);
    const struct host *cut_off = host_at(first);
    struct writers writers[KEYS];
    client_connect_to(client, host_at((first + 1) % NODES));
    must(client,
         client_call(client, "CONFIG SET proxy-timeout-ms 10000")); /* outlasts the failover */
    for (unsigned key = 0; key < KEYS; key++) {
        must(client, client_call(client, "SET deleted:%u 1", key));
        connect_writers(&writers[key], host_at((first + 1 + key % 2) % NODES));
    }
    faults_set_apart(cut_off, true);
    for (unsigned key = 0; key < KEYS; key++) {
        begin_writes(&writers[key], key);
    }
    fiber_sleep(draw(TIMEOUT_MIN, TIMEOUT_MAX));
    for (unsigned key = 0; key < KEYS; key++) {
        client_close(&writers[key].setting);
        client_close(&writers[key].deleting);
        client_queue(client, "SET set:%u 2", key);
    }
    for (unsigned key = 0; key < KEYS; key++) {
        must(client, client_read(client));
    }
    faults_set_apart(cut_off, false);
    scenario_end_load(client);
    for (unsigned key = 0; key < KEYS; key++) {
        check_keys(client, key);
    }
}
