/* Who owns a slot of a sealed view, and who is to get it. */
#include "ring/view/view.h"
#include "ring/view/view_places.h"

#include <assert.h>

size_t view_owners(const struct view *view, uint16_t slot, uint16_t out[COPIES_MAX])
{
    assert(view->owners != NULL);
    assert(slot < SLOT_COUNT);
    const uint16_t *owners = view->owners[slot];
    size_t count = 0;
    while (count < COPIES_MAX && owners[count] != PLACEMENT_NONE) {
        out[count] = owners[count];
        count++;
    }
    return count;
}

size_t view_readers(const struct view *view, uint16_t slot, uint16_t out[COPIES_MAX])
{
    const size_t owners = view_owners(view, slot, out);
    size_t count = 0;
    for (size_t i = 0; i < owners; i++) {
        if (i == 0 || !view->nodes[out[i]].trouble.set_aside) {
            out[count++] = out[i];
        }
    }
    return count;
}

size_t view_owners_placed(const struct view *view, uint16_t slot, uint16_t out[COPIES_MAX])
{
    assert(view->owners != NULL);
    assert(slot < SLOT_COUNT);
    return places_list(view, places_ring_of(view, slot), slot, out);
}

size_t view_owners_target(const struct view *view, uint16_t slot, uint16_t out[COPIES_MAX])
{
    assert(view->owners != NULL);
    assert(slot < SLOT_COUNT);
    return view->target == NULL ? 0 : places_list(view, places_target_ring(view), slot, out);
}

size_t view_owners_other(const struct view *view, uint16_t slot, uint16_t out[COPIES_MAX])
{
    assert(view->owners != NULL);
    assert(slot < SLOT_COUNT);
    if (view->target == NULL) {
        return 0;
    }
    return places_list(
        view, view_slot_moved(view, slot) ? places_current_ring(view) : places_target_ring(view),
        slot, out);
}

size_t view_holders(const struct view *view, uint16_t slot, uint16_t out[COPIES_MAX])
{
    size_t count = view_owners(view, slot, out);
    if (count == 0 || view->nodes[out[0]].status == NODE_UP) {
        return count;
    }
    return places_keep_syncing(view, out, view_last_holders(view, slot, out));
}

/* Adds those of some nodes that are alive, no owners, and not yet among them. */
static size_t add_learners(const struct view *view, const uint16_t *owners, const uint16_t *nodes,
                           size_t node_count, uint16_t out[VIEW_LEARNERS_MAX], size_t count)
{
    for (size_t i = 0; i < node_count; i++) {
        bool known = view->nodes[nodes[i]].status == NODE_DOWN;
        for (size_t j = 0; j < COPIES_MAX && owners[j] != PLACEMENT_NONE; j++) {
            known = known || owners[j] == nodes[i];
        }
        for (size_t j = 0; j < count; j++) {
            known = known || out[j] == nodes[i];
        }
        if (!known) {
            out[count++] = nodes[i];
        }
    }
    return count;
}

size_t view_learners(const struct view *view, uint16_t slot, uint16_t out[VIEW_LEARNERS_MAX])
{
    const uint16_t *owners = view->owners[slot];
    if (owners[0] == PLACEMENT_NONE) {
        return 0; /* nobody has anything to send */
    }
    uint16_t nodes[COPIES_MAX];
    size_t count = view_owners_placed(view, slot, nodes);
    count = add_learners(view, owners, nodes, count, out, 0);
    if (view->changing && !view_slot_moved(view, slot)) {
        size_t target_count = view_owners_target(view, slot, nodes);
        count = add_learners(view, owners, nodes, target_count, out, count);
    }
    return count;
}

bool view_serves_all_slots(const struct view *view)
{
    assert(view->owners != NULL);
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        const uint16_t primary = view->owners[slot][0];
        if (primary == PLACEMENT_NONE || view->nodes[primary].status != NODE_UP) {
            return false;
        }
    }
    return true;
}

bool view_is_primary(const struct view *view, uint16_t slot, const struct node_id *id)
{
    assert(view->owners != NULL);
    const uint16_t primary = view->owners[slot][0];
    return primary != PLACEMENT_NONE && view->nodes[primary].status == NODE_UP &&
           node_id_equal(&view->nodes[primary].id, id);
}

bool view_gets_moving_keys(const struct view *view, const struct key_groups *change, size_t node)
{
    const uint16_t slot = key_groups_target_slot(change);
    uint16_t owners[COPIES_MAX];
    size_t count = slot == GROUPS_OWN_SLOTS ? 0 : view_owners(view, slot, owners);
    while (count > 0 && owners[count - 1] != node) {
        count--;
    }
    return slot == GROUPS_OWN_SLOTS || count > 0;
}

bool view_has_last_copy(const struct view *view, size_t node)
{
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t nodes[COPIES_MAX];
        size_t count = view_owners(view, (uint16_t)slot, nodes);
        const bool has_other = count > 1 || (count == 1 && nodes[0] != node &&
                                             view->nodes[nodes[0]].status == NODE_UP);
        count = has_other ? 0 : view_owners_placed(view, (uint16_t)slot, nodes);
        if (view_list_has(nodes, count, (int)node)) {
            return true;
        }
    }
    return false;
}
