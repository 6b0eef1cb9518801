#include "tests/sim/real/merges.h"

#include "node/core/node.h"
#include "node/core/slot.h"
#include "node/requests/execute/outcome.h"
#include "node/transactions/batch/merged_batch.h"
#include "node/transactions/merge/merge_queue.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/lists.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/planted.h"

#include <stdio.h>

#define NODES 3
#define HOT_WRITERS 9
#define MEMBERS 3              /* more would be too long a step for the simulator's workers */
#define DELAY_LIMIT (250 * MS) /* the promise is about 0.2 s */

static unsigned merged_count; /* merges with several members */

/* ---- planted faults ---- */

static void swap_first_members(struct merge *merge)
{
    struct member *first = merge->first;
    struct member *second = first->next_in_merge;
    if (second->client == first->client && member_names_slot(second, merge->home)) {
        first->next_in_merge = second->next_in_merge;
        second->next_in_merge = first;
        merge->first = second;
    }
}

struct merge *__real_merge_queue_take(struct merge_queue *queue, uint64_t now_ms);
REPLACE(struct merge *, merge_queue_take, struct merge_queue *queue, uint64_t now_ms)
{
    struct merge *merge = __real_merge_queue_take(queue, now_ms);
    if (merge != NULL && merge->member_count > 1) {
        merged_count++;
        if (is_planted(MEMBERS_SWAPPED)) {
            swap_first_members(merge);
        }
    }
    return merge;
}

void __real_outcome_doubt_failure(struct buf *out, bool is_repeated);
REPLACE(void, outcome_doubt_failure, struct buf *out, bool is_repeated)
{
    __real_outcome_doubt_failure(out, is_repeated);
    if (is_planted(UNCERTAIN_RESENT) &&
        bytes_begin_with(buf_bytes(out), BYTES_LITERAL("-UNCERTAIN "))) {
        buf_reset(out, 0);
        buf_append_text(out, "-" MERGE_REFUSED "\r\n");
    }
}

uint64_t __real_merge_queue_patience_ms(const struct merge_queue *queue);
REPLACE(uint64_t, merge_queue_patience_ms, const struct merge_queue *queue)
{
    return is_planted(MERGE_UNREFUSED) ? UINT32_MAX : __real_merge_queue_patience_ms(queue);
}

/* ---- strict serializability ---- */

void merges_set_up(void)
{
    scenario = (struct scenario){.node_count = NODES, .copies = (unsigned)draw(2, 3), .threads = 1};
}

static void start_load(void)
{
    merged_count = 0;
    scenario.pause_max = 10 * MS;
    faults_slow_all_links(2 * MS);
    lists_add_hot_writers(HOT_WRITERS);
}

/* Scripts, WATCH and single commands use the same lists. */
static void start_mixed_load(void)
{
    lists_add_writers(1, LISTS);
    start_load();
}

static void end_load(struct client *client)
{
    faults_slow_all_links(0);
    scenario_end_load(client);
    lists_check(client);
    if (merged_count == 0) {
        fail("merging", "no transactions were merged");
    }
}

void merges_on_a_hot_key(struct client *client)
{
    start_mixed_load();
    fiber_sleep(LEASE);
    end_load(client);
}

/* Connections are reset, so that merges are retried. Then a node is cut off for so long that its
 * merges end as UNCERTAIN, although some have committed. */
void merges_with_lost_replies(struct client *client)
{
    start_mixed_load();
    for (unsigned i = 0; i < 5; i++) {
        const unsigned node = draw_index(NODES);
        fiber_sleep(draw(10 * MS, 40 * MS));
        network_reset_one(host_at(node), host_at((node + 1) % NODES));
    }
    const struct host *apart = scenario_any_host();
    fiber_sleep(draw(50 * MS, 100 * MS));
    faults_set_apart(apart, true);
    scenario.pause_max = LEASE;
    fiber_sleep(PROXY_TIMEOUT + 100 * MS);
    faults_set_apart(apart, false);
    end_load(client);
}

/* No member may meet a frozen key, although it has waited since before the change. */
void merges_beside_key_groups(struct client *client)
{
    start_load();
    fiber_sleep(50 * MS);
    for (unsigned i = 0; i < 2; i++) {
        must(client, client_call(client, "TORC.GROUP ADD lists PREFIXES list:{a} list:{b}"));
        fiber_sleep(draw(20 * MS, 60 * MS));
        must(client, client_call(client, "TORC.GROUP REMOVE lists"));
        fiber_sleep(draw(20 * MS, 60 * MS));
    }
    end_load(client);
}

void merges_during_a_crash(struct client *client)
{
    struct host *dying = scenario_any_host();
    start_mixed_load();
    fiber_sleep(draw(50 * MS, 150 * MS));
    host_kill(dying, chance(0.5));
    scenario.pause_max = LEASE / 2;
    fiber_sleep(4 * LEASE);
    scenario_start_node(dying);
    end_load(client);
}

/* ---- limits of waiting ---- */

void merges_set_up_long_leases(void)
{
    scenario =
        (struct scenario){.node_count = NODES, .copies = 1, .threads = 1, .lease = 10 * LEASE};
}

/* A hash tag above `after`, of a slot that the node leads. */
static unsigned find_tag(unsigned node, unsigned after)
{
    char text[16];
    do {
        snprintf(text, sizeof(text), "%u", ++after);
    } while (!slot_leads(&host_at(node)->node->slots[slot_of_key(bytes_of(text))]));
    return after;
}

static void queue_counts(struct client *client, unsigned tag, unsigned other_tag)
{
    client_queue(client, "MULTI");
    client_queue(client, "INCR {%u}count", tag);
    client_queue(client, "INCR {%u}count", other_tag);
    client_queue(client, "EXEC");
}

static void connect_members(struct client clients[MEMBERS])
{
    for (unsigned i = 0; i < MEMBERS; i++) {
        clients[i] = (struct client){.name = "member", .is_steady = true};
        client_connect_to(&clients[i], host_at(0));
        must(&clients[i], client_call(&clients[i], "PING"));
    }
}

/* The first client needs a frozen node, and all name one hot key. Its transaction is under way
 * before the others come, or waits with them, or is followed by another on its connection. */
void merges_beside_a_stuck_member(struct client *client)
{
    const unsigned own = find_tag(0, 0), hot = find_tag(1, 0), frozen = find_tag(2, 0);
    struct client clients[MEMBERS];
    connect_members(clients);
    client_connect_to(client, host_at(0));
    for (unsigned order = 0; order < 3; order++) {
        for (struct fiber *at = host_at(2)->process->threads; at != NULL; at = at->next_thread) {
            fiber_freeze(at, 3 * DELAY_LIMIT);
        }
        if (order == 1) {
            queue_counts(client, own, hot);
            client_send(client);
        }
        queue_counts(&clients[0], frozen, order == 2 ? own : hot);
        if (order == 2) {
            queue_counts(&clients[0], own, hot);
        }
        client_send(&clients[0]);
        fiber_sleep(order == 1 ? 0 : draw(0, 2 * MS));
        const uint64_t began = world_now();
        for (unsigned i = 1; i < MEMBERS; i++) {
            queue_counts(&clients[i], own, hot);
            client_send(&clients[i]);
        }
        for (unsigned i = 1; i < MEMBERS; i++) {
            must(&clients[i], client_read_exec(&clients[i], 2));
        }
        if (world_now() > began + DELAY_LIMIT) {
            fail("merging", "in case %u, another client's frozen node costs %.0f ms", order,
                 (double)(world_now() - began) / MS);
        }
        for (unsigned i = 0; i < (order == 2 ? 2 : 1); i++) {
            must(&clients[0], client_read_exec(&clients[0], 2));
        }
        if (order == 1) {
            must(client, client_read_exec(client, 2));
        }
        for (unsigned i = 0; i < 40; i++) { /* the usual duration is short again */
            queue_counts(client, own, hot);
            must(client, client_read_exec(client, 2));
        }
    }
    for (unsigned i = 0; i < MEMBERS; i++) {
        client_close(&clients[i]);
    }
    scenario_end_load(client);
}

/* Each transaction takes longer than the limits do on a quick network. */
void merges_on_slow_links(struct client *client)
{
    const unsigned hot = find_tag(1, 0), other = find_tag(2, 0);
    client_connect_to(client, host_at(0));
    network_route(host_at(1), host_at(2))->delay = 100 * MS;
    network_route(host_at(2), host_at(1))->delay = 100 * MS;
    uint64_t shortest = NEVER; /* a pipeline may arrive in pieces */
    for (unsigned round = 0; round < 12; round++) {
        const uint64_t began = world_now();
        for (unsigned i = 0; i < MEMBERS; i++) {
            queue_counts(client, hot, other);
        }
        for (unsigned i = 0; i < MEMBERS; i++) {
            must(client, client_read_exec(client, 2));
        }
        shortest = world_now() - began < shortest ? world_now() - began : shortest;
    }
    if (shortest > 2 * 200 * MS) {
        fail("merging", "on slow links, a pipeline of transactions takes %.0f ms",
             (double)shortest / MS);
    }
    faults_slow_all_links(0);
    scenario_end_load(client);
}
