#include "tests/sim/real/silences.h"

#include "node/core/node.h"
#include "node/transactions/commit/silent_nodes.h"
#include "ring/slot.h"
#include "tests/sim/real/planted.h"
#include "tests/sim/real/scenario.h"

#include <stdio.h>

#define FROZEN 2
#define FREEZE_TIME (PROXY_TIMEOUT - 200 * MS)
#define WRITE_LIMIT (400 * MS)
#define SLOW (100 * MS)

/* ---- the planted fault ---- */

bool __real_silent_nodes_exist(const struct worker *worker, uint64_t now_ms);
REPLACE(bool, silent_nodes_exist, const struct worker *worker, uint64_t now_ms)
{
    return !is_planted(SILENCE_UNSEEN) && __real_silent_nodes_exist(worker, now_ms);
}

/* ---- the cluster ---- */

void silences_set_up(void)
{
    scenario = (struct scenario){.node_count = 3, .copies = 2, .threads = 1, .lease = 20 * LEASE};
}

static bool is_owner(uint16_t slot, size_t rank, unsigned host)
{
    const struct view *view = host_at(0)->node->view;
    uint16_t owners[COPIES_MAX];
    return view_owners(view, slot, owners) > rank &&
           node_id_equal(&view->nodes[owners[rank]].id, &host_at(host)->node->id);
}

/* A hash tag of a slot with these owners. */
static unsigned find_tag(unsigned primary, unsigned replica)
{
    for (unsigned tag = 0; tag < 100 * SLOT_COUNT; tag++) {
        char text[16];
        snprintf(text, sizeof(text), "%u", tag);
        const uint16_t slot = slot_of_key(bytes_of(text));
        if (is_owner(slot, 0, primary) && is_owner(slot, 1, replica)) {
            return tag;
        }
    }
    fail("silences", "no slot has the wanted owners");
}

static void connect_to_first(struct client *client)
{
    *client = (struct client){.name = "other", .is_steady = true};
    client_connect_to(client, host_at(0));
    must(client, client_call(client, "PING"));
}

static void freeze(void)
{
    for (struct fiber *at = host_at(FROZEN)->process->threads; at != NULL; at = at->next_thread) {
        fiber_freeze(at, FREEZE_TIME);
    }
}

/* ---- writes ---- */

static void send_transaction(struct client *client, unsigned near, unsigned far)
{
    static const char *const forms[] = {"DEL {%u}a {%u}b", "MSET {%u}a 1 {%u}b 1",
                                        "SUNIONSTORE {%u}set {%u}set"};
    client_queue(client, forms[draw_index(COUNT_OF(forms))], near, far);
    client_send(client);
}

void silences_free_other_slots(struct client *client)
{
    const unsigned near = find_tag(0, 1);
    const unsigned far = find_tag(FROZEN, 1);
    struct client first, second;
    connect_to_first(&first);
    connect_to_first(&second);
    client_connect_to(client, host_at(0));
    freeze();
    const uint64_t frozen_at = world_now();
    send_transaction(&first, near, far);
    unsigned slow_count = 0;
    for (bool has_second = false; world_now() < frozen_at + FREEZE_TIME - SLOW;) {
        if (!has_second && world_now() > frozen_at + FREEZE_TIME / 2) {
            send_transaction(&second, near, far);
            has_second = true;
        }
        fiber_sleep(10 * MS);
        const uint64_t began = world_now();
        must(client, client_call(client, "INCR {%u}count", near));
        slow_count += world_now() > began + SLOW;
        if (world_now() > began + WRITE_LIMIT || slow_count > 1) {
            fail("silences", "a transaction waits for a frozen node with a lock");
        }
    }
    must(&first, client_read(&first));
    must(&second, client_read(&second));
    client_close(&first);
    client_close(&second);
    scenario_end_load(client);
}

/* ---- reads ---- */

static void send_reads(struct client *client, unsigned tag, const char *key, unsigned other_tag)
{
    const bool is_home = chance(0.5);
    client_queue(client, "MULTI");
    client_queue(client, "GET {%u}%s", is_home ? tag : other_tag, key);
    client_queue(client, "GET {%u}%s", is_home ? other_tag : tag, key);
    client_queue(client, "EXEC");
    client_send(client);
}

void silences_hold_up_only_needed_reads(struct client *client)
{
    const unsigned near = find_tag(0, 1);
    const unsigned lagging = find_tag(draw_index(2), FROZEN);
    struct client writer;
    connect_to_first(&writer);
    client_connect_to(client, host_at(0));
    freeze();
    const uint64_t frozen_at = world_now();
    client_queue(&writer, "SET {%u}written 1", lagging);
    client_send(&writer);
    fiber_sleep(SLOW);

    send_reads(client, lagging, "quiet", near);
    must(client, client_read_exec(client, 2));
    if (world_now() > frozen_at + 2 * SLOW) {
        fail("silences", "a read waits for the write of another key");
    }
    send_reads(client, lagging, "written", near);
    must(client, client_read_exec(client, 2));
    if (world_now() < frozen_at + FREEZE_TIME) {
        fail("silences", "a read has shown a write that a replica lacks");
    }
    must(&writer, client_read(&writer));
    client_close(&writer);
    scenario_end_load(client);
}
