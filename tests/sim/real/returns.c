#include "tests/sim/real/returns.h"

#include "node/core/node.h"
#include "tests/sim/real/compared_copies.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/scenario.h"

#include <stdio.h>

#define TAGS 4
#define KEYS 400 /* in each of the databases 0 and 1 */
#define FLUSHED_DATABASE 2
#define BIG_SIZE 300000 /* travels in pieces */
#define CHANGES_MAX 200
#define STATUS_LIMIT (15 * SECOND)

void returns_set_up_faults(void)
{
    scenario.node_count = 3;
    scenario.copies = (unsigned)draw(2, 3);
    scenario.is_calm = false;
    scenario.pause_max = draw(200 * MS, 600 * MS);
    compared_copies_force(chance(0.5) ? 0 : 0.1);
}

void returns_set_up(void)
{
    scenario = (struct scenario){.node_count = 3, .copies = 3};
    scenario.flash = chance(0.3) ? FLASH_FORCED : FLASH_NONE;
    compared_copies_force(chance(0.5) ? 0 : 0.1);
}

void returns_set_up_files(void)
{
    returns_set_up();
    scenario.flash = FLASH_NONE;
    scenario.persist = PERSIST_ALWAYS;
}

/* Any outcome will do: the copies must be equal in each case. */
static void read_replies(struct client *client, unsigned count)
{
    while (count > 0 && client_read(client) != NULL) {
        count--;
    }
}

static void fill(struct client *client)
{
    for (unsigned database = 0; database < 2; database++) {
        must(client, client_call(client, "SELECT %u", database));
        for (unsigned i = 0; i < KEYS; i++) {
            if (i % 10 == 0) {
                client_queue(client, "HSET {%u}%u a #90 b %u", i % TAGS, i, i);
            } else {
                client_queue(client, "SET {%u}%u #%u", i % TAGS, i, 100 + i % 7);
            }
        }
        read_replies(client, KEYS);
    }
    if (chance(0.3)) {
        must(client, client_call(client, "SET {0}big #%d", BIG_SIZE));
    }
}

static void change_key(struct client *client)
{
    const unsigned number = draw_index(KEYS + KEYS / 10);
    const unsigned database = draw_index(2);
    char key[32];
    snprintf(key, sizeof(key), "{%u}%u", number % TAGS, number);
    client_queue(client, "SELECT %u", database);
    switch (draw_index(9)) {
    case 0: client_queue(client, "DEL %s", key); break;
    case 1: client_queue(client, "EXPIRE %s %u", key, (unsigned)draw(1000, 2000)); break;
    case 2: client_queue(client, "PEXPIRE %s %u", key, (unsigned)draw(1, 50)); break;
    case 3: client_queue(client, "SET %s #%u", key, 100 + number % 7); break; /* as it was */
    case 4: client_queue(client, "SET %s #%u", key, (unsigned)draw(1, 6000)); break;
    case 5: client_queue(client, "HINCRBY %s b 1", key); break;
    case 6: client_queue(client, "MOVE %s %u", key, FLUSHED_DATABASE); break;
    case 7: client_queue(client, "RENAME %s {%u}%u", key, number % TAGS, number + TAGS); break;
    default: client_queue(client, "APPEND {0}big x"); break;
    }
    read_replies(client, 2);
}

static void change(struct client *client)
{
    client_connect_to(client, host_at(0));
    if (chance(0.003)) {
        (void)client_call(client, "SWAPDB 1 %u", draw_index(4));
    } else if (chance(0.03)) { /* the refills under way begin again */
        client_queue(client, "SELECT %u", FLUSHED_DATABASE);
        client_queue(client, "FLUSHDB");
        read_replies(client, 2);
    } else {
        change_key(client);
    }
}

static unsigned status_of(const struct host *host)
{
    const struct view *view = host_at(0)->node->view;
    return view->nodes[view_find(view, &host->node->id)].status;
}

static void await_down(const struct host *host, bool is_down)
{
    for (const uint64_t began = world_now(); (status_of(host) == NODE_DOWN) != is_down;) {
        if (world_now() > began + STATUS_LIMIT) {
            fail("healing", "%s keeps its status", host->name);
        }
        fiber_sleep(MS);
    }
}

static void be_away(struct client *client, struct host *host)
{
    faults_set_apart(host, true);
    await_down(host, true);
    for (uint64_t left = draw(20, CHANGES_MAX); left > 0; left--) {
        change(client);
    }
    /* Late answers let writes meet each stage of a comparison. */
    network_route(host, host_at(0))->delay = draw(0, 15 * MS);
    network_route(host, host_at(1))->delay = draw(0, 15 * MS);
    faults_set_apart(host, false);
    await_down(host, false);
    for (unsigned i = 0; i < CHANGES_MAX && status_of(host) != NODE_UP; i++) {
        change(client);
        if (chance(0.01)) {
            network_reset_one(host, host_at(draw_index(2)));
        }
    }
    faults_slow_all_links(0);
    client_close(client);
}

void returns_beside_changes(struct client *client)
{
    fill(client);
    be_away(client, host_at(2));
    healing_await(client);
    if (compared_copies_count() == 0) {
        fail("copies", "no refill has compared its keys");
    }
    if (scenario.persist != PERSIST_OFF) {
        client_close(client);
        for (unsigned i = 0; i < scenario.node_count; i++) {
            host_kill(host_at(i), true);
        }
    }
    scenario_end_load(client);
}
