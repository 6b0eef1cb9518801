#include "tests/sim/real/ports.h"

#include "node/core/node.h"
#include "ring/slot.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/ledgers.h"
#include "tests/sim/real/lists.h"
#include "tests/sim/real/network.h"

#include <stdio.h>
#include <string.h>

#define REDIRECTS_MAX 5 /* then the usual client libraries give up */
#define PIPELINING_CLIENTS 6
#define DATA_WRITES 6 /* in a pipeline; some are in other slots of the same node */
#define MASTER_NAME "mymaster"
#define SWITCH_LIMIT (4 * LEASE)

/* `address` is the host, the separator and the port. */
static struct host *host_of(const char *address, char separator, unsigned port)
{
    for (unsigned i = 0; i < NODE_HOSTS; i++) {
        char own[32];
        snprintf(own, sizeof(own), "%s%c%u", host_at(i)->address, separator, port);
        if (strcmp(address, own) == 0) {
            return host_at(i);
        }
    }
    fail("ports", "a client is sent to '%s', and not to a node's port %u", address, port);
}

/* ---- the direct port ---- */

/* Where the reply sends the client; NULL if it is not MOVED. */
static struct host *redirection(const struct reply *reply, const char *key)
{
    if (reply == NULL || reply->type != REPLY_FAILURE || strncmp(reply->text, "MOVED ", 6) != 0) {
        return NULL;
    }
    char expected[16];
    const size_t size =
        (size_t)snprintf(expected, sizeof(expected), "MOVED %u ", slot_of_key(bytes_of(key)));
    if (strncmp(reply->text, expected, size) != 0) {
        fail("ports", "%s is in another slot than '%s' says", key, reply->text);
    }
    return host_of(reply->text + size, ':', DIRECT_PORT);
}

/* Begins at the node of the last request, as with a map of slots that is out of date. Returns the
 * first reply that is not MOVED; or a refusal, if the client gives up. */
static const struct reply *call_directly(struct client *client, const char *command,
                                         const char *key, unsigned number)
{
    static const struct reply given_up = {.type = REPLY_FAILURE, .text = "TRYAGAIN"};
    for (unsigned redirects = 0;; redirects++) {
        const struct reply *reply = client_call(client, "%s %s %u", command, key, number);
        struct host *primary = redirection(reply, key);
        if (primary == NULL) {
            return reply;
        }
        if (redirects == REDIRECTS_MAX && scenario.is_calm) {
            fail("ports", "%s is redirected again and again", client->name);
        }
        if (redirects == REDIRECTS_MAX || !client_connect_to(client, primary)) {
            return &given_up;
        }
    }
}

static void write_directly(struct client *client)
{
    struct ledger_write *write = ledgers_begin_write(1);
    const char *key = ledger_key(write->parts[0].ledger);
    (void)ledgers_end_write(write, client, call_directly(client, "RPUSH", key, write->number));
}

/* Each client keeps to one key that nobody writes, in the slot of a list. */
static void read_directly(struct client *client)
{
    char key[32];
    snprintf(key, sizeof(key), "%s:unwritten", list_key(*(const unsigned *)client->context));
    (void)outcome_of(client, call_directly(client, "LINDEX", key, 0));
}

static void add_direct_client(void)
{
    scenario_add_client("direct", write_directly)->port = DIRECT_PORT;
}

/* All nodes name the same primary of a slot, and only that node serves the slot. */
static void check_redirections(void)
{
    struct client direct = {.name = "checker", .port = DIRECT_PORT, .is_steady = true};
    const struct host *primaries[LEDGERS] = {0};
    for (unsigned i = 0; i < scenario.node_count; i++) {
        client_connect_to(&direct, host_at(i));
        for (unsigned ledger = 0; ledger < LEDGERS; ledger++) {
            const struct reply *reply = client_call(&direct, "LLEN %s", ledger_key(ledger));
            const struct host *primary = redirection(reply, ledger_key(ledger));
            if (primary == NULL) {
                must(&direct, reply);
                primary = host_at(i);
            }
            if (i > 0 && primary != primaries[ledger]) {
                fail("ports", "the nodes disagree about who leads %s", ledger_key(ledger));
            }
            primaries[ledger] = primary;
        }
    }
    client_close(&direct);
}

static void start_direct(struct client *client)
{
    (void)client;
    if (scenario.database == 0) { /* the direct port has no other */
        add_direct_client();
    }
}

static void check_direct(struct client *client)
{
    ledgers_check(client);
    if (!scenario.has_groups) { /* every node serves the keys of a group */
        check_redirections();
    }
}

const struct workload direct_workload = {"direct port", 0.25, start_direct, check_direct};

/* A node must not send clients to a new primary that would still send them back. That moment exists
 * in a slot that a transaction has locked: other slots are served until the new primary asks. */
void ports_redirect_during_hand_overs(struct client *client)
{
    static unsigned lists[LISTS];
    scenario.pause_max = 10 * MS;
    for (unsigned i = 0; i < 3; i++) {
        add_direct_client();
    }
    lists_add_writers(4, LISTS);
    for (unsigned i = 0; i < LISTS; i++) {
        struct client *reader = scenario_add_client("reader", read_directly);
        lists[i] = i;
        reader->context = &lists[i];
        reader->port = DIRECT_PORT;
    }
    faults_slow_all_links(8 * MS);
    if (chance(0.7)) {
        faults_hand_over(client, 1);
    } else {
        faults_change_weight(scenario_any_host());
        fiber_sleep(LEASE);
    }
    healing_await(client);
    faults_slow_all_links(0);
    scenario_end_load(client);
    check_direct(client);
}

/* A list that only one client changes. */
struct own_list {
    char key[32];
    long long length;
};

/* Reads the replies to LLEN, RPUSH, LLEN and RPUSH. A client would send again what got MOVED, so no
 * later command may have been executed. */
static void check_order(struct client *client, struct own_list *list)
{
    bool was_redirected = false;
    for (unsigned i = 0; i < 4; i++) {
        const struct reply *reply = client_read(client);
        if (redirection(reply, list->key) != NULL) {
            was_redirected = true;
            continue;
        }
        list->length += i % 2;
        if (was_redirected) {
            fail("order", "a command of %s has passed one that got MOVED", client->name);
        }
        if (must(client, reply)->number != list->length) {
            fail("order", "%s is told a length of %lld, not %lld", client->name,
                 (long long)reply->number, list->length);
        }
    }
}

/* The pushes are deferred until the replicas have the data before them. The first read is not. */
static void send_pipeline_directly(struct client *client)
{
    struct own_list *list = client->context;
    must(client, call_directly(client, "LINDEX", list->key, 0)); /* finds the primary */
    for (unsigned i = 0; i < DATA_WRITES; i++) {
        client_queue(client, "SET data:%u 1", i);
    }
    for (unsigned i = 0; i < 2; i++) {
        client_queue(client, "LLEN %s", list->key);
        client_queue(client, "RPUSH %s x", list->key);
    }
    for (unsigned i = 0; i < DATA_WRITES; i++) {
        (void)client_read(client);
    }
    check_order(client, list);
}

/* The old primary goes on serving while the new one waits for the answers of other nodes. */
void ports_pipeline_during_hand_overs(struct client *client)
{
    static struct own_list lists[PIPELINING_CLIENTS];
    scenario.pause_max = 10 * MS;
    for (unsigned i = 0; i < PIPELINING_CLIENTS; i++) {
        struct client *sender = scenario_add_client("direct pipeline", send_pipeline_directly);
        snprintf(lists[i].key, sizeof(lists[i].key), "own:%u", i);
        sender->context = &lists[i];
        sender->port = DIRECT_PORT;
    }
    faults_slow_all_links(8 * MS);
    faults_hand_over(client, 2);
    healing_await(client);
    faults_slow_all_links(0);
    scenario_end_load(client);
}

/* Whichever node the client has, that node leads some of these keys. */
static void write_many_slots(struct client *client)
{
    for (unsigned i = 0; i < DATA_WRITES; i++) {
        client_queue(client, "SET data:%u 1", i);
    }
    for (unsigned i = 0; i < DATA_WRITES; i++) {
        must(client, client_read(client));
    }
}

/* No write becomes uncertain if the next hand-over is ordered while one is under way. */
void ports_overlap_hand_overs(struct client *client)
{
    scenario.pause_max = 10 * MS;
    for (unsigned i = 0; i < PIPELINING_CLIENTS; i++) {
        scenario_add_client("writer", write_many_slots);
    }
    faults_slow_all_links(chance(0.5) ? MS : 8 * MS);
    for (unsigned i = 0; i < 12; i++) {
        client_connect_to(client, scenario_any_host());
        (void)client_call(client, "CLUSTER FAILOVER"); /* refused if the node is preferred */
        fiber_sleep(draw(0, 60 * MS));
    }
    healing_await(client);
    faults_slow_all_links(0);
    scenario_end_load(client);
}

/* Another thread has the lock of a node's copy, as for a checkpoint. The node once forwarded the
 * request then, so that a write could overtake an earlier one that had got MOVED. */
void ports_redirect_beside_a_busy_copy(struct client *client)
{
    struct client direct = {.name = "direct", .port = DIRECT_PORT, .is_steady = true};
    unsigned redirecting = 0;
    must(client, client_call(client, "SET key 0"));
    for (unsigned i = 0; i < scenario.node_count; i++) {
        client_connect_to(&direct, host_at(i));
        const struct host *primary = redirection(client_call(&direct, "SET key 1"), "key");
        if (primary == NULL) {
            continue;
        }
        redirecting++;
        struct slot *slot = &host_at(i)->node->slots[slot_of_key(BYTES_LITERAL("key"))];
        while (!spin_take(&slot->lock)) {
            fiber_sleep(MS);
        }
        spin_is_long(&slot->lock);
        client_queue(&direct, "SET key 2");
        client_send(&direct);
        fiber_sleep(20 * MS);
        spin_unlock_long(&slot->lock);
        if (redirection(client_read(&direct), "key") != primary) {
            fail("ports", "%s does not redirect while its copy is busy", host_at(i)->name);
        }
    }
    if (redirecting != scenario.node_count - 1) {
        fail("ports", "%u nodes redirect", redirecting);
    }
    client_close(&direct);
    scenario_end_load(client);
}

/* ---- the Sentinel port ---- */

static struct {
    struct host *master;   /* as the subscriber knows it; NULL = it does not */
    struct host *switched; /* by the last message on its connection; NULL = none came */
} sentinel;

/* NULL if the sentinel names none. */
static struct host *ask_for_master(struct client *client)
{
    const struct reply *reply =
        client_call(client, "SENTINEL GET-MASTER-ADDR-BY-NAME " MASTER_NAME);
    if (outcome_of(client, reply) != OUTCOME_DONE || reply->count != 2) {
        return NULL;
    }
    char address[64] = "";
    APPEND(address, "%s %s", reply->items[0].text, reply->items[1].text);
    return host_of(address, ' ', CLIENT_PORT);
}

/* The message is: name, old host, old port, new host, new port. */
static void note_switch(struct client *client, const struct reply *push)
{
    if (strcmp(push->items[0].text, "message") != 0) {
        return;
    }
    char name[32];
    char old[32];
    int new_at = 0;
    const char *text = push->items[2].text;
    if (sscanf(text, "%31s %31s %*s %n", name, old, &new_at) != 2 || new_at == 0) {
        fail("ports", "%s gets the message '%s'", client->name, text);
    }
    if (strcmp(name, MASTER_NAME) != 0) {
        return;
    }
    if (sentinel.switched != NULL && strcmp(old, sentinel.switched->address) != 0) {
        fail("ports", "%s has missed a switch before '%s'", client->name, text);
    }
    sentinel.master = sentinel.switched = host_of(text + new_at, ' ', CLIENT_PORT);
}

/* It asks once on each connection, and then relies on the messages. */
static void follow_master(struct client *client)
{
    while (scenario.phase != PHASE_CHECKING) {
        if (client->fd == 0) {
            sentinel.master = sentinel.switched = NULL;
            client_connect(client);
            client_queue(client, "SUBSCRIBE +switch-master");
        }
        if (sentinel.master == NULL) {
            sentinel.master = ask_for_master(client);
        }
        client_listen(client, LEASE / 4);
        if (client->fd != 0) {
            (void)client_call(client, "PING"); /* or it would not notice a loss of power */
        }
    }
    sentinel.master = client->fd == 0 ? NULL : sentinel.master;
}

static void write_at_master(struct client *client)
{
    if (sentinel.master != NULL && client_connect_to(client, sentinel.master)) {
        ledgers_write(client, 1);
    }
}

static struct client *add_sentinel_clients(void)
{
    scenario_add_client("application", write_at_master);
    struct client *subscriber = scenario_add_listener("subscriber", follow_master);
    subscriber->port = SENTINEL_PORT;
    subscriber->needs_resp3 = subscriber->is_steady = true;
    subscriber->on_push = note_switch;
    return subscriber;
}

static void start_sentinel(struct client *client)
{
    (void)client;
    if (scenario.has_sentinels) {
        add_sentinel_clients();
    }
}

/* All sentinels name the same master, and the subscriber has been told of it. */
static void check_sentinel(struct client *client)
{
    if (!scenario.has_sentinels) {
        return;
    }
    struct client requester = {.name = "checker", .port = SENTINEL_PORT, .is_steady = true};
    const struct host *known = sentinel.master;
    ledgers_check(client);
    for (unsigned i = 0; i < scenario.node_count; i++) {
        const struct host *master =
            client_connect_to(&requester, host_at(i)) ? ask_for_master(&requester) : NULL;
        if (master == NULL || (known != NULL && master != known)) {
            fail("ports", "%s names no master, or another than clients know", host_at(i)->name);
        }
        known = master;
    }
    client_close(&requester);
}

const struct workload sentinel_workload = {"Sentinel port", 1, start_sentinel, check_sentinel};

void ports_set_up_sentinels(void)
{
    scenario = (struct scenario){
        .node_count = 3, .copies = 2, .pause_max = LEASE / 2, .has_sentinels = true};
}

/* Subscribers hear of the next master. Other clients lose their connection, so they ask again. */
void ports_cut_off_the_master(struct client *client)
{
    struct client idle = {.name = "idle", .is_steady = true};
    const struct client *subscriber = add_sentinel_clients();
    while (sentinel.master == NULL) {
        fiber_sleep(MS);
    }
    struct host *master = sentinel.master;
    const bool can_hear = subscriber->host != master;
    client_connect_to(&idle, master);
    must(&idle, client_call(&idle, "PING"));
    faults_set_apart(master, true);
    client_listen(&idle, SWITCH_LIMIT);
    if (idle.fd != 0) {
        fail("ports", "a master that is cut off keeps its clients");
    }
    for (const uint64_t began = world_now(); can_hear && sentinel.master == master;) {
        if (world_now() > began + SWITCH_LIMIT) {
            fail("ports", "the subscriber hears of no other master");
        }
        fiber_sleep(10 * MS);
    }
    struct client late = {
        .name = "late", .needs_resp3 = true, .is_steady = true, .on_push = note_switch};
    client_connect_to(&late, master);
    client_queue(&late, "SUBSCRIBE news");
    client_queue(&late, "PING"); /* it waits in the input, which once kept the connection open */
    client_send(&late);
    fiber_sleep(LEASE);
    faults_set_apart(master, false);
    while (client_read(&late) != NULL) {
    }
    scenario_end_load(client);
    check_sentinel(client);
}
