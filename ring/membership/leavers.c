#include "ring/membership/leavers.h"

#include "ring/membership/absent.h"
#include "ring/membership/membership_input.h"

/* True if the node leads the slot, and all its owners are leaving. */
static bool leads_alone(const struct view *view, size_t index, uint16_t slot)
{
    uint16_t owners[COPIES_MAX];
    const size_t count = view_owners(view, slot, owners);
    bool alone = count > 0 && owners[0] == index;
    for (size_t i = 0; i < count && alone; i++) {
        alone = view->nodes[owners[i]].leaving;
    }
    return alone;
}

static bool leaves_without_files(const struct view *view, size_t index)
{
    const struct view_node *node = &view->nodes[index];
    return node->leaving && node->status == NODE_UP && !persistence_is_on(&view->persistence);
}

static bool leaves_with_last_copies(const struct view *view, size_t index)
{
    if (!leaves_without_files(view, index)) {
        return false;
    }
    bool found = false;
    for (uint32_t slot = 0; slot < SLOT_COUNT && !found; slot++) {
        found = leads_alone(view, index, (uint16_t)slot);
    }
    return found;
}

bool leavers_must_move_slots(const struct view *view, size_t index)
{
    if (!leaves_without_files(view, index) || view->nodes[index].weight_current == 0) {
        return false;
    }
    bool found = false;
    for (uint32_t slot = 0; slot < SLOT_COUNT && !found; slot++) {
        found = leads_alone(view, index, (uint16_t)slot) &&
                !set_aside_is_returning(view, (uint16_t)slot);
    }
    return found;
}

bool leavers_have_last_copies(const struct view *view)
{
    bool found = false;
    for (size_t i = 0; i < view->node_count && !found; i++) {
        found = leaves_with_last_copies(view, i);
    }
    return found;
}

/* ---- going on without a bad node ---- */

static bool is_any_overdue(const struct membership_input *input)
{
    bool found = false;
    for (size_t i = 0; i < input->view->node_count && !found; i++) {
        found = input->states[i].report.leave_is_overdue && leaves_with_last_copies(input->view, i);
    }
    return found;
}

static bool is_bad_and_behind(const struct view_node *node)
{
    return node->status != NODE_UP && node->trouble.kind != TROUBLE_NONE;
}

/* Plans the ring change that would follow. False also without memory. */
static bool healthy_nodes_can_take_all(const struct membership_input *input)
{
    struct view *planned = view_clone(input->view);
    if (planned == NULL) {
        return false;
    }
    bool any_takes = false;
    for (size_t i = 0; i < planned->node_count; i++) {
        struct view_node *node = &planned->nodes[i];
        if (node->leaving || node->status == NODE_DOWN || is_bad_and_behind(node)) {
            absent_lose_share(node);
        }
        any_takes = any_takes || node->weight_target > 0;
    }
    const bool can = any_takes && membership_complete_ring(input, planned);
    view_release(planned);
    return can;
}

bool leavers_bypass(const struct membership_input *input, size_t index)
{
    const struct view_node *node = &input->view->nodes[index];
    if (!is_bad_and_behind(node) || !is_any_overdue(input) ||
        view_has_last_copy(input->view, index)) {
        return false;
    }
    /* Once the change has begun, the nodes' sizes include the slots that they are receiving. */
    return node->weight_target == 0 || healthy_nodes_can_take_all(input);
}

/* ---- for the node that leaves, and for the log ---- */

bool leavers_wait_for_bad_node(const struct view *view, size_t index)
{
    bool any_is_bad = false;
    for (size_t i = 0; i < view->node_count && !any_is_bad; i++) {
        any_is_bad = i != index && view->nodes[i].trouble.kind != TROUBLE_NONE;
    }
    /* A leaver that had to give way is not up, but may still be the last holder of some slots. */
    return any_is_bad && view->nodes[index].leaving &&
           (leaves_with_last_copies(view, index) || leavers_count_last_copies(view, index) > 0);
}

uint32_t leavers_count_last_copies(const struct view *view, size_t index)
{
    uint32_t count = 0;
    for (uint32_t slot = 0; slot < SLOT_COUNT && !persistence_is_on(&view->persistence); slot++) {
        uint16_t holders[COPIES_MAX];
        const size_t holder_count = view_slot_is_served(view, (uint16_t)slot)
                                        ? view_owners(view, (uint16_t)slot, holders)
                                        : view_last_holders(view, (uint16_t)slot, holders);
        count += holder_count == 1 && holders[0] == index;
    }
    return count;
}

uint32_t leavers_count_lost_slots(const struct view *view, size_t index)
{
    uint32_t count = leavers_count_last_copies(view, index);
    for (uint32_t slot = 0; slot < SLOT_COUNT && leaves_without_files(view, index); slot++) {
        uint16_t owners[COPIES_MAX];
        const size_t owner_count = view_owners(view, (uint16_t)slot, owners);
        count += owner_count > 1 && leads_alone(view, index, (uint16_t)slot);
    }
    return count;
}
