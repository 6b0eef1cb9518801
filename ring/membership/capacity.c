#include "ring/membership/capacity.h"

#include "base/error.h"
#include "ring/membership/membership.h"

#include <stdlib.h>

/* What one node of the present view stores. */
struct load {
    uint32_t slots;        /* that the node holds now */
    uint64_t future_bytes; /* that the node would hold after the change */
};

/* False if no node could lack memory, which saves computing a placement. */
static bool may_lack(const struct view *view, const struct member_state *states)
{
    uint64_t all = 0;
    uint64_t least = UINT64_MAX;
    for (size_t i = 0; i < view->node_count; i++) {
        const struct capacity *capacity = &states[i].capacity;
        all += capacity->unevictable_bytes;
        least =
            capacity->bytes_max != 0 && capacity->bytes_max < least ? capacity->bytes_max : least;
    }
    return all > least;
}

static void count_slots(const struct view *view, struct load *loads)
{
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t holders[COPIES_MAX];
        for (size_t i = view_holders(view, (uint16_t)slot, holders); i > 0; i--) {
            loads[holders[i - 1]].slots++;
        }
    }
}

/* Estimates the size of a slot. Nodes report only their total, so this is the average slot of
 * `node` if that holds the slot, or else of the primary. A slot that no node holds begins empty. */
static uint64_t slot_bytes(const struct view *view, const struct member_state *states,
                           const struct load *loads, uint16_t slot, int node)
{
    uint16_t holders[COPIES_MAX];
    const size_t count = view_holders(view, slot, holders);
    if (count == 0) {
        return 0;
    }
    uint16_t source = holders[0];
    for (size_t i = 1; i < count; i++) {
        source = holders[i] == node ? holders[i] : source;
    }
    return states[source].capacity.unevictable_bytes / loads[source].slots;
}

static void add_future(const struct view *view, const struct member_state *states,
                       const struct view *planned, struct load *loads)
{
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t targets[COPIES_MAX];
        for (size_t i = view_owners_target(planned, (uint16_t)slot, targets); i > 0; i--) {
            /* A node that joins with this change has reported nothing yet. */
            const int node = view_find(view, &planned->nodes[targets[i - 1]].id);
            if (node >= 0) {
                loads[node].future_bytes += slot_bytes(view, states, loads, (uint16_t)slot, node);
            }
        }
    }
}

/* A node that is too full already does not hold up a change that relieves it. */
static struct shortage find_shortage(const struct view *view, const struct member_state *states,
                                     const struct load *loads)
{
    struct shortage found = {0};
    for (size_t i = 0; i < view->node_count; i++) {
        const struct capacity *capacity = &states[i].capacity;
        const uint64_t future = loads[i].future_bytes;
        if (capacity->bytes_max != 0 && future > capacity->unevictable_bytes &&
            future > capacity->bytes_max + found.bytes) {
            found.node = view->nodes[i].id;
            found.bytes = future - capacity->bytes_max;
        }
    }
    return found;
}

/* NULL without memory. */
static struct view *seal_copy(const struct view *view, const struct view *next)
{
    struct view *planned = view_clone(next);
    if (planned == NULL) {
        return NULL;
    }
    planned->epoch = view->epoch + 1;
    planned->changing = true;
    view_expect_like(planned, view);
    if (view_seal(planned) != TORC_OK) {
        view_release(planned);
        return NULL;
    }
    return planned;
}

bool capacity_allows(const struct view *view, const struct member_state *states,
                     const struct view *next, struct shortage *shortage)
{
    const uint64_t ring_tag = view_ring_tag(next);
    if (shortage->ring_tag == ring_tag) {
        return false;
    }
    *shortage = (struct shortage){0};
    if (!may_lack(view, states)) {
        return true;
    }
    struct view *planned = seal_copy(view, next);
    struct load *loads = calloc(view->node_count + 1, sizeof(*loads));
    const bool is_known = planned != NULL && loads != NULL;
    if (is_known) {
        count_slots(view, loads);
        add_future(view, states, planned, loads);
        *shortage = find_shortage(view, states, loads);
        shortage->ring_tag = shortage->bytes > 0 ? ring_tag : 0;
    }
    free(loads);
    view_release(planned);
    return is_known && shortage->bytes == 0;
}
