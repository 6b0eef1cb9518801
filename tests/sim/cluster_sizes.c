/*
 * With --large-slots: the nodes report made-up sizes, of which the simulated data know nothing. All
 * keys are kept, a few slots are large, and some nodes have little memory. After the faults an
 * operator does only what a voter's shortage advises. So the cluster heals only if each change that
 * is held back has its reason, and a cure that works.
 */
#include "ring/membership/ring_proposal.h"
#include "tests/sim/cluster_node.h"

#define SMALL_BYTES UINT64_C(10)
#define LARGE_BYTES UINT64_C(400)
#define LARGE_EVERY 11 /* slots */
#define AMPLE_BYTES (SLOT_COUNT * LARGE_BYTES)

static uint64_t slot_bytes(const struct cluster *cluster, uint16_t slot)
{
    return (slot + cluster->seed) % LARGE_EVERY == 0 ? LARGE_BYTES : SMALL_BYTES;
}

void cluster_sizes_draw(struct cluster *cluster)
{
    struct prng prng;
    prng_init(&prng, cluster->seed ^ UINT64_C(0x73697a6573));
    uint64_t all = 0;
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        all += cluster->setup.copies * slot_bytes(cluster, slot);
    }
    const uint64_t share = all / cluster->setup.nodes;
    for (size_t i = 0; i < NETWORK_NODES_MAX; i++) {
        cluster->memory_bytes[i] = prng_below(&prng, 3) == 0 ? share : 3 * share;
    }
}

void cluster_sizes_lift(struct cluster *cluster)
{
    for (size_t i = 0; i < NETWORK_NODES_MAX; i++) {
        cluster->memory_bytes[i] = AMPLE_BYTES;
    }
}

static bool holds(const struct view *view, uint16_t slot, const struct node_id *id)
{
    uint16_t holders[COPIES_MAX];
    return view_list_has(holders, view_holders(view, slot, holders), view_find(view, id));
}

struct capacity cluster_sizes_report(const struct sim_node *node)
{
    const struct cluster *cluster = node->cluster;
    struct capacity capacity = {.bytes_max = cluster->memory_bytes[node->index], .has_sizes = true};
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        const uint64_t bytes = holds(node->view, slot, &node->id) ? slot_bytes(cluster, slot) : 0;
        capacity.stored_bytes += bytes;
        if (bytes == LARGE_BYTES && cluster->variant != VARIANT_SLOTS_ARE_AVERAGE) {
            large_slots_add(&capacity.large,
                            (struct large_slot){.slot = slot, .is_kept = true, .bytes = bytes});
        }
    }
    capacity.unevictable_bytes = capacity.stored_bytes;
    return capacity;
}

/* ---- the operator ---- */

static void propose_cure(struct sim_node *by, const struct pin *cure)
{
    struct pins pins = by->view->pins_current;
    const struct ring_proposal ring = {.tag = view_ring_tag(by->view), .pins = &pins};
    if (pins_put(&pins, cure) && ring_proposal_check(&ring, by->view) == 0) {
        cluster_note(by->cluster, "proposal: the cure for slot %u", cure->slot);
        by->cluster->seen.pins.cures++;
        sim_propose(by, &(struct quorum_proposal){.ring = &ring}, 2000);
    }
}

void cluster_sizes_follow_advice(struct cluster *cluster)
{
    for (size_t i = 0; i < cluster->node_count; i++) {
        struct sim_node *node = cluster->nodes[i];
        if (node->state != SIM_RUNNING || node->view == NULL) {
            continue;
        }
        const struct shortage shortage = quorum_shortage(node->quorum);
        if (shortage.cure.owner_count > 0) {
            propose_cure(node, &shortage.cure);
        } else if (shortage.bytes > 0) {
            const uint16_t short_one = sim_find(cluster, &shortage.node)->index;
            cluster_note(cluster, "node %u gets %llu bytes more", short_one,
                         (unsigned long long)shortage.bytes);
            cluster->memory_bytes[short_one] += shortage.bytes;
        }
    }
}

/* ---- the checker ---- */

/* A node that syncs may have reported under an older view, or not at all. */
static bool reports_are_exact(const struct view *view)
{
    bool exact = true;
    for (size_t i = 0; i < view->node_count; i++) {
        exact = exact && view->nodes[i].status != NODE_SYNCING;
    }
    return exact;
}

void check_sizes(struct cluster *cluster, const struct view *before, const struct view *view)
{
    for (size_t i = 0; i < view->node_count && reports_are_exact(before); i++) {
        const struct node_id *id = &view->nodes[i].id;
        uint64_t has = 0;
        uint64_t gets = 0;
        for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
            uint16_t nodes[COPIES_MAX];
            const uint64_t bytes =
                view_holders(before, slot, nodes) > 0 ? slot_bytes(cluster, slot) : 0;
            has += holds(before, slot, id) ? bytes : 0;
            gets += view_list_has(nodes, view_owners_target(view, slot, nodes), (int)i) ? bytes : 0;
        }
        const uint16_t index = sim_find(cluster, id)->index;
        if (view->nodes[i].status == NODE_UP && gets > has && gets > cluster->memory_bytes[index]) {
            cluster_fail(cluster, "sizes: epoch %llu gives node %u %llu bytes, and it holds %llu",
                         (unsigned long long)view->epoch, index, (unsigned long long)gets,
                         (unsigned long long)cluster->memory_bytes[index]);
        }
    }
}
