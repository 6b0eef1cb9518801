#include "tests/sim/real/items.h"

#include "node/commands/item/item_format.h"
#include "node/core/node.h"
#include "node/memcached_port/delayed_flush.h"
#include "ring/slot.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/network.h"

#include <inttypes.h>
#include <stdio.h>

#define NODES 3
#define SHARED_KEYS 6 /* of each kind, so that each node leads some */
#define NAMES_MAX 8192

/* What has happened once, and must not happen again. */
struct once {
    uint64_t names[NAMES_MAX];
    size_t count;
};

static struct once swapped, won_stale, won_absent;

static void note_once(struct once *once, uint64_t name, const char *what)
{
    for (size_t i = 0; i < once->count; i++) {
        if (once->names[i] == name) {
            fail("items", "two clients %s %" PRIu64, what, name);
        }
    }
    if (once->count < NAMES_MAX) {
        once->names[once->count++] = name;
    }
}

/* True if the request was done, and has found or written an item. */
static bool read_item(struct client *client, const struct reply *reply, struct item_reply *out)
{
    if (outcome_of(client, reply) != OUTCOME_DONE || reply->type == REPLY_NIL) {
        return false;
    }
    if (!item_reply_decode((struct bytes){reply->text, reply->size}, out)) {
        fail("items", "%s cannot read a reply", client->name);
    }
    return true;
}

/* ---- clients that compete ---- */

/* The flags count the swaps, so two swaps of one version would store the same number. */
static void swap_shared(struct client *client, unsigned key)
{
    struct item_reply seen, stored;
    if (read_item(client, client_call(client, "ITEM.GET swapped:%u c", key), &seen) &&
        read_item(client,
                  client_call(client, "ITEM.SET swapped:%u v `F%" PRIu32 " C%" PRIu64 "`", key,
                              seen.client_flags + 1, seen.token),
                  &stored) &&
        stored.status == ITEM_DONE) {
        note_once(&swapped, (uint64_t)seen.client_flags * SHARED_KEYS + key,
                  "have swapped version");
    }
}

static void win_stale(struct client *client, unsigned key)
{
    struct item_reply item;
    if (chance(0.25)) {
        (void)outcome_of(client, client_call(client, "ITEM.DEL stale:%u I", key));
    }
    if (client->fd != 0 &&
        read_item(client, client_call(client, "ITEM.GET stale:%u `c w`", key), &item) &&
        (item.state & ITEM_WON) != 0) {
        note_once(&won_stale, item.token, "have won the stale item with the token");
    }
}

static void win_absent(struct client *client)
{
    const size_t newest = won_absent.count + SHARED_KEYS;
    const size_t key = newest - draw_index(newest < 20 ? (unsigned)newest : 20);
    struct item_reply item;
    if (read_item(client, client_call(client, "ITEM.GETEX absent:%zu `N0 w`", key), &item) &&
        (item.state & ITEM_WON) != 0) {
        note_once(&won_absent, key, "have won the absent key");
    }
}

static void compete(struct client *client)
{
    const unsigned key = draw_index(SHARED_KEYS);
    switch (draw_index(3)) {
    case 0: swap_shared(client, key); break;
    case 1: win_stale(client, key); break;
    default: win_absent(client); break;
    }
}

/* ---- a client with keys of its own ---- */

static struct own_key {
    unsigned number; /* a key is given up after an unknown outcome: the write may still arrive */
    uint64_t token;  /* 0 = not known */
    bool is_defeated;
} own_keys[SHARED_KEYS];
static unsigned own_key_count;

static void begin_own(struct client *client, struct own_key *key)
{
    struct item_reply item;
    *key = (struct own_key){.number = own_key_count++};
    if (outcome_of(client, client_call(client, "SET own:%u plain", key->number)) == OUTCOME_DONE &&
        read_item(client, client_call(client, "ITEM.GET own:%u c", key->number), &item)) {
        key->token = item.token;
    }
    /* While writes are paused, or a full disk refuses them, the token is not stored. Then this read
     * finds none. */
    if (key->token != 0 && (scenario.persist != PERSIST_OFF || scenario.has_pauses)) {
        const struct reply *reply = client_call(client, "ITEM.GET own:%u", key->number);
        key->token = read_item(client, reply, &item) && item.token != 0 ? key->token : 0;
    }
}

/* Nothing but a write defeats a token, and every write does. */
static void swap_own(struct client *client)
{
    struct own_key *key = &own_keys[draw_index(SHARED_KEYS)];
    const struct own_key was = *key;
    key->token = 0;
    if (was.token == 0) {
        begin_own(client, key);
    } else if (!was.is_defeated && chance(0.15)) {
        const struct reply *reply = client_call(client, "SETRANGE own:%u 0 p", was.number);
        key->token = outcome_of(client, reply) == OUTCOME_DONE ? was.token : 0;
        key->is_defeated = true;
    } else {
        const struct reply *reply =
            client_call(client, "ITEM.SET own:%u plain C%" PRIu64, was.number, was.token);
        struct item_reply item = {.status = ITEM_NOT_STORED};
        key->token = read_item(client, reply, &item) ? item.token : 0;
        if (outcome_of(client, reply) == OUTCOME_DONE &&
            item.status != (was.is_defeated ? ITEM_EXISTS : ITEM_DONE)) {
            fail("items", "the token of own:%u %s", was.number,
                 was.is_defeated ? "has survived a write" : "is defeated without a write");
        }
    }
}

static void start(struct client *client)
{
    for (unsigned key = 0; key < SHARED_KEYS; key++) {
        client_connect(client);
        (void)outcome_of(client, client_call(client, "SET swapped:%u v", key));
        client_connect(client);
        (void)outcome_of(client, client_call(client, "ITEM.SET stale:%u v", key));
    }
    scenario_add_client("owner", swap_own);
    for (unsigned i = 0; i < 3; i++) {
        scenario_add_client("competitor", compete);
    }
}

const struct workload items_workload = {"items", 0.15, start, NULL};

/* ---- a crash ---- */

void items_set_up(void)
{
    scenario = (struct scenario){.node_count = NODES, .copies = 2, .threads = 2};
    scenario.pause_max = 10 * MS;
}

void items_during_a_crash(struct client *client)
{
    struct host *dying = scenario_any_host();
    start(client);
    fiber_sleep(draw(40 * MS, 80 * MS));
    /* What is on the wire is lost with the power. */
    network_route(dying, host_at((dying->index + (unsigned)draw(1, 2)) % NODES))->delay = LEASE;
    fiber_sleep(draw(0, 15 * MS));
    host_kill(dying, true);
    fiber_sleep(3 * LEASE);
    faults_slow_all_links(0);
    scenario_start_node(dying);
    scenario_end_load(client);
}

/* ---- a delayed flush ---- */

#define MEMCACHED_PORT 11211
#define FLUSHED_KEYS 100

void items_set_up_port(void)
{
    scenario = (struct scenario){.node_count = NODES, .copies = 2, .threads = 2};
    APPEND(scenario.options, "--memcached-port %d ", MEMCACHED_PORT);
    fibers_init(10); /* time passes in the script when it reads the clock, for its log */
}

static void flush_in_a_second(void)
{
    struct client flusher = {.name = "flusher", .is_steady = true};
    flusher.fiber = fiber_self();
    flusher.host = scenario_any_host();
    flusher.fd = socket_create(false);
    socket_wakes(flusher.fd, &flusher.fiber);
    socket_connect(flusher.fd, flusher.host, MEMCACHED_PORT);
    buf_append_text(&flusher.out, "flush_all 1\r\n");
    if (!client_receive(&flusher) || *buf_head(&flusher.in) != 'O') {
        fail("flush", "flush_all is refused");
    }
    client_close(&flusher);
}

/* Replies the sum for all keys that are not in the slot of the key `held`. */
static int64_t for_free_keys(struct client *client, const char *command, unsigned *count)
{
    int64_t sum = 0;
    *count = 0;
    for (unsigned i = 0; i < FLUSHED_KEYS; i++) {
        char key[16];
        snprintf(key, sizeof(key), "key:%u", i);
        if (slot_of_key(bytes_of(key)) != slot_of_key(BYTES_LITERAL("held"))) {
            sum += must(client, client_call(client, "%s %s", command, key))->number;
            ++*count;
        }
    }
    return sum;
}

/* The other slots were once emptied every second, until the script ended. The first node of the
 * view carries the flush out; in most runs it restarts, so that another node has to go on. */
void items_flush_beside_a_script(struct client *client)
{
    struct client script = {.name = "script", .is_steady = true};
    struct host *first = host_at(0), *holder = host_at(0);
    const struct view *view = host_at(0)->node->view;
    for (unsigned i = 0; i < NODES; i++) {
        const struct node_id *id = &host_at(i)->node->id;
        first = node_id_equal(id, &view->nodes[0].id) ? host_at(i) : first;
        holder =
            view_is_primary(view, slot_of_key(BYTES_LITERAL("held")), id) ? host_at(i) : holder;
    }
    unsigned count;
    client_connect_to(client, holder);
    client_connect_to(&script, holder);
    (void)for_free_keys(client, "INCR", &count);
    must(client, client_call(client, "SET held old"));
    client_queue(&script, "EVAL `while true do redis.log(redis.LOG_WARNING, 'loops') end` 1 held");
    client_listen(&script, 50 * MS);
    flush_in_a_second();
    fiber_sleep(2500 * MS);
    if (for_free_keys(client, "INCR", &count) != count) {
        fail("flush", "a slot that is not busy keeps its keys");
    }
    if (first != holder) {
        host_kill(first, true);
        fiber_sleep(3 * LEASE);
        scenario_start_node(first);
    }
    fiber_sleep(2500 * MS);
    must(client, client_call(client, "SCRIPT KILL"));
    (void)client_read(&script);
    client_close(&script);
    fiber_sleep(2500 * MS);
    healing_await(client);
    if (for_free_keys(client, "EXISTS", &count) != count) {
        fail("flush", "a slot is emptied twice");
    }
    if (must(client, client_call(client, "EXISTS held"))->number != 0 ||
        delayed_flush_due_ms(holder->node, 0) != 0) {
        fail("flush", "it does not end after the script");
    }
    scenario_end_load(client);
}
