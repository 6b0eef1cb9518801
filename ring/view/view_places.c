#include "ring/view/view_places.h"

#include <assert.h>
#include <string.h>
#include <xxhash.h>

#define GAPS_MAX 3 /* if a fourth node is left out as well, one stands in all the same */
static_assert(COPIES_MAX <= GAPS_MAX + 1, "two bits a slot are enough");

struct places_ring places_current_ring(const struct view *view)
{
    return (struct places_ring){view->current, false};
}

struct places_ring places_target_ring(const struct view *view)
{
    return (struct places_ring){view->target, true};
}

struct places_ring places_ring_of(const struct view *view, uint16_t slot)
{
    return view_slot_moved(view, slot) ? places_target_ring(view) : places_current_ring(view);
}

/* ---- gaps ---- */

static unsigned gaps_of(const struct view *view, uint16_t slot)
{
    return view->gaps[slot / 4] >> (2 * (slot % 4)) & GAPS_MAX;
}

void places_set_gaps(struct view *view, uint16_t slot, unsigned gaps)
{
    assert(gaps <= GAPS_MAX);
    unsigned shift = 2 * (slot % 4);
    unsigned others = view->gaps[slot / 4] & ~((unsigned)GAPS_MAX << shift);
    view->gaps[slot / 4] = (uint8_t)(others | gaps << shift);
}

void places_forget_gaps(struct view *view)
{
    bool any = false;
    for (size_t i = 0; i < view->node_count; i++) {
        any = any || view->nodes[i].left_out;
    }
    if (!any) {
        memset(view->gaps, 0, sizeof(view->gaps));
    }
}

/* ---- places ---- */

/* Appends the next node that stands in: of those of the ring that are not among `out` yet, the one
 * with the highest hash of itself and the slot, which another node's joining the view does not
 * change. So if one of them is left out as well, the others go on. Returns the new count. */
static size_t add_stand_in(const struct view *view, bool target, uint16_t slot, bool given_up,
                           uint16_t out[COPIES_MAX], size_t count)
{
    uint64_t best = 0;
    size_t found = view->node_count;
    for (size_t i = 0; i < view->node_count; i++) {
        const struct view_node *node = &view->nodes[i];
        uint32_t weight = target ? node->weight_target : node->weight_current;
        bool may = weight > 0 && !node->left_out && (given_up || !view_node_is_given_up(node)) &&
                   !view_list_has(out, count, (int)i);
        uint64_t hash = may ? XXH3_64bits_withSeed(node->id.bytes, NODE_ID_SIZE, slot) : 0;
        if (may && (found == view->node_count || hash > best)) {
            best = hash;
            found = i;
        }
    }
    if (found < view->node_count) {
        out[count++] = (uint16_t)found;
    }
    return count;
}

size_t places_of_ring(struct places_ring ring, uint16_t slot, uint16_t out[COPIES_MAX])
{
    size_t count = 0;
    while (count < COPIES_MAX && ring.placement->owners[count][slot] != PLACEMENT_NONE) {
        out[count] = ring.placement->owners[count][slot];
        count++;
    }
    return count;
}

static size_t list_with_stand_ins(const struct view *view, struct places_ring ring, uint16_t slot,
                                  unsigned gaps, uint16_t out[COPIES_MAX])
{
    size_t ring_count = places_of_ring(ring, slot, out);
    size_t count = 0;
    for (size_t i = 0; i < ring_count; i++) {
        if (!view->nodes[out[i]].left_out) {
            out[count++] = out[i];
        }
    }
    for (size_t i = count + gaps; i < ring_count; i++) {
        count = add_stand_in(view, ring.target, slot, true, out, count);
    }
    return count;
}

/* Nodes that are given up are dropped last, so that this makes nobody else an owner. */
static size_t list_with_gaps(const struct view *view, struct places_ring ring, uint16_t slot,
                             unsigned gaps, uint16_t out[COPIES_MAX])
{
    uint16_t nodes[COPIES_MAX];
    size_t node_count = list_with_stand_ins(view, ring, slot, gaps, nodes);
    size_t count = 0;
    for (size_t i = 0; i < node_count; i++) {
        if (!view_node_is_given_up(&view->nodes[nodes[i]])) {
            out[count++] = nodes[i];
        }
    }
    return count > 0 ? count : add_stand_in(view, ring.target, slot, false, out, 0);
}

size_t places_list(const struct view *view, struct places_ring ring, uint16_t slot,
                   uint16_t out[COPIES_MAX])
{
    bool is_there = view_slot_moved(view, slot) == ring.target;
    return list_with_gaps(view, ring, slot, is_there ? gaps_of(view, slot) : 0, out);
}

/* ---- going on without nodes ---- */

bool places_await_missing(const struct view *view, uint16_t slot)
{
    uint16_t nodes[COPIES_MAX];
    size_t count = list_with_stand_ins(view, places_target_ring(view), slot, 0, nodes);
    bool await = false;
    for (size_t i = 0; i < count; i++) {
        await = await || view_node_is_missing(&view->nodes[nodes[i]]);
    }
    return await;
}

/* Nodes of a slot. */
struct places {
    uint16_t nodes[COPIES_MAX];
    size_t count;
};

static bool is_among(const struct places *some, const struct places *all)
{
    bool among = true;
    for (size_t i = 0; i < some->count; i++) {
        among = among && view_list_has(all->nodes, all->count, some->nodes[i]);
    }
    return among;
}

/* Whether the slot keeps what was acknowledged if it goes from some nodes of the view to others. */
static bool keeps_data(const struct view *view, uint16_t slot, const struct places *before,
                       const struct places *now)
{
    struct places ring;
    bool up = false;
    bool up_now = false;
    bool lost = true;
    ring.count = places_of_ring(places_ring_of(view, slot), slot, ring.nodes);
    for (size_t i = 0; i < before->count; i++) {
        const struct view_node *node = &view->nodes[before->nodes[i]];
        up = up || node->status == NODE_UP;
        up_now = up_now || (node->status == NODE_UP &&
                            view_list_has(now->nodes, now->count, before->nodes[i]));
        lost = lost && node->status == NODE_DOWN && node->lost;
    }
    /* The view remembers who was up last of the nodes of the ring, but not of those that stood in.
     */
    return up_now || lost || (!up && is_among(before, &ring));
}

/* Leaves a gap where others would become owners of what they do not have. False: see keeps_data. */
static bool leave_gaps(struct view *next, const struct view *view, uint16_t slot)
{
    struct places_ring ring = places_ring_of(view, slot);
    struct places before;
    struct places now;
    unsigned gaps = 0;
    before.count = places_list(view, ring, slot, before.nodes);
    now.count = list_with_gaps(next, ring, slot, gaps, now.nodes);
    while (!is_among(&now, &before) && gaps < GAPS_MAX) {
        now.count = list_with_gaps(next, ring, slot, ++gaps, now.nodes);
    }
    places_set_gaps(next, slot, gaps);
    return keeps_data(view, slot, &before, &now);
}

bool places_leave_out_missing(struct view *next, const struct view *view)
{
    bool any = false;
    bool may = true;
    for (size_t i = 0; i < next->node_count; i++) {
        struct view_node *node = &next->nodes[i];
        bool leave = view_node_is_missing(node) && !node->left_out &&
                     (node->weight_current > 0 || node->weight_target > 0);
        node->left_out = node->left_out || leave;
        any = any || leave;
    }
    for (uint32_t slot = 0; slot < SLOT_COUNT && any && may; slot++) {
        may = leave_gaps(next, view, (uint16_t)slot);
    }
    if (!may) {
        for (size_t i = 0; i < next->node_count; i++) {
            next->nodes[i].left_out = view->nodes[i].left_out;
        }
        memcpy(next->gaps, view->gaps, sizeof(next->gaps));
    }
    return any && may;
}

size_t places_keep_syncing(const struct view *view, uint16_t *nodes, size_t count)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (view->nodes[nodes[i]].status == NODE_SYNCING) {
            nodes[kept++] = nodes[i];
        }
    }
    return kept;
}
