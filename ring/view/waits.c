#include "ring/view/waits.h"

#include <string.h>

/* True if an owner that went down before the slot's only holder has written files. */
static bool has_older_files(const struct view *view, uint16_t slot, uint16_t holder)
{
    uint16_t nodes[COPIES_MAX];
    bool found = false;
    for (size_t i = view_owners_placed(view, slot, nodes); i > 0; i--) {
        const struct view_node *node = &view->nodes[nodes[i - 1]];
        found = found || (nodes[i - 1] != holder && !node->lost &&
                          node->last_up >= view->persistence.on_epoch);
    }
    return found;
}

/* Nobody serves the slot. If a node that is syncing leads it, that node has to be refilled first.
 * Otherwise the newest copy is at the nodes that went down last. */
static void count_unserved(const struct view *view, uint16_t slot, int primary, struct waits *out)
{
    uint16_t holders[COPIES_MAX];
    size_t count = view_last_holders(view, slot, holders);
    if (primary >= 0) {
        out[primary].slots[WAIT_TO_BE_SERVED]++;
        return;
    }
    for (size_t i = 0; i < count; i++) {
        out[holders[i]].slots[WAIT_TO_BE_SERVED] += view->nodes[holders[i]].status == NODE_DOWN;
    }
    if (count == 1 && persistence_is_on(&view->persistence)) {
        const bool has_older = has_older_files(view, slot, holders[0]);
        out[holders[0]].emptied += !(has_older && view->keeps_older);
        out[holders[0]].older += has_older && !view->keeps_older;
    }
}

/* Counts the slot for those of the nodes that are not up. False: there are none. */
static bool count_absent(const struct view *view, const uint16_t *nodes, size_t count,
                         enum wait_reason reason, struct waits *out)
{
    bool any = false;
    for (size_t i = 0; i < count; i++) {
        bool absent = view->nodes[nodes[i]].status != NODE_UP;
        out[nodes[i]].slots[reason] += absent;
        any = any || absent;
    }
    return any;
}

void waits_count(const struct view *view, struct waits *out)
{
    memset(out, 0, view->node_count * sizeof(*out));
    for (uint32_t i = 0; i < SLOT_COUNT; i++) {
        uint16_t slot = (uint16_t)i;
        uint16_t nodes[COPIES_MAX];
        size_t count = view_owners(view, slot, nodes);
        if (count == 0 || view->nodes[nodes[0]].status != NODE_UP) {
            count_unserved(view, slot, count == 0 ? -1 : nodes[0], out);
            continue;
        }
        if (view->changing && !view_slot_moved(view, slot)) {
            count = view_owners_target(view, slot, nodes);
            if (count_absent(view, nodes, count, WAIT_TO_MOVE, out)) {
                continue;
            }
        }
        count = view_owners_placed(view, slot, nodes);
        count_absent(view, nodes, count, WAIT_FOR_COPY, out);
    }
}

/* True if the slot would go on from the files of a node that runs. */
static bool outlives_the_down(const struct view *view, uint16_t slot)
{
    uint16_t nodes[COPIES_MAX];
    size_t count = view->keeps_older ? view_owners_placed(view, slot, nodes)
                                     : view_last_holders(view, slot, nodes);
    for (; count > 0; count--) {
        const struct view_node *node = &view->nodes[nodes[count - 1]];
        if (node->status != NODE_DOWN && !node->lost &&
            node->last_up >= view->persistence.on_epoch) {
            return true;
        }
    }
    return false;
}

struct waits_loss waits_count_loss(const struct view *view)
{
    struct waits_loss loss = {0};
    for (size_t i = 0; i < view->node_count; i++) {
        loss.nodes += view->nodes[i].status == NODE_DOWN && !view_node_is_given_up(&view->nodes[i]);
    }
    for (uint32_t i = 0; i < SLOT_COUNT && persistence_is_on(&view->persistence); i++) {
        const uint16_t slot = (uint16_t)i;
        uint16_t nodes[COPIES_MAX];
        loss.emptied += view_owners(view, slot, nodes) == 0 &&
                        view_last_holders(view, slot, nodes) > 0 && !outlives_the_down(view, slot);
    }
    return loss;
}

/* The nodes whose copies have the slot's last writes, whether they run or not. */
static size_t list_keepers(const struct view *view, uint16_t slot, uint16_t out[COPIES_MAX])
{
    const size_t count = view_owners(view, slot, out);
    return count > 0 && view->nodes[out[0]].status == NODE_UP ? count
                                                              : view_last_holders(view, slot, out);
}

static bool loses_all_keepers(const struct view *view, uint16_t slot, const bool *restarts)
{
    uint16_t keepers[COPIES_MAX];
    const size_t count = list_keepers(view, slot, keepers);
    bool all = count > 0;
    for (size_t i = 0; i < count; i++) {
        all = all && restarts[keepers[i]];
    }
    return all;
}

static bool keeps_older_copy(const struct view *view, uint16_t slot, const bool *restarts)
{
    uint16_t nodes[COPIES_MAX];
    bool found = false;
    for (size_t i = view_owners_placed(view, slot, nodes); i > 0; i--) {
        const struct view_node *node = &view->nodes[nodes[i - 1]];
        found = found || (!restarts[nodes[i - 1]] && !node->lost && node->last_up > 0);
    }
    return found;
}

struct waits_restart waits_count_restart(const struct view *view, const bool *restarts,
                                         const struct slot_set *current)
{
    struct waits_restart cost = {0};
    for (uint32_t slot = 0; slot < SLOT_COUNT && !persistence_is_on(&view->persistence); slot++) {
        if (!slot_set_has(current, slot) && loses_all_keepers(view, (uint16_t)slot, restarts)) {
            cost.lost++;
            cost.older += keeps_older_copy(view, (uint16_t)slot, restarts);
        }
    }
    return cost;
}

static bool is_emptied(const struct view *before, const struct view *view, uint16_t slot)
{
    uint16_t had[COPIES_MAX];
    uint16_t has[COPIES_MAX];
    const size_t had_count = list_keepers(before, slot, had);
    if (had_count == 0 || list_keepers(view, slot, has) == 0) {
        return had_count > 0;
    }
    /* If all nodes of a slot are given up, one that has no copy stands in at once. It differs from
     * a node that got a copy in views between the two: then the old nodes were up for longer. */
    for (size_t i = 0; i < had_count; i++) {
        const int index = view_find(view, &before->nodes[had[i]].id);
        if (index < 0 || !view->nodes[index].lost || view->nodes[index].last_up > before->epoch) {
            return false;
        }
    }
    const size_t placed_count = view_owners_placed(before, slot, had);
    return !view_list_has(had, placed_count, view_find(before, &view->nodes[has[0]].id));
}

uint32_t waits_count_emptied(const struct view *before, const struct view *view)
{
    bool any_is_lost = false;
    for (size_t i = 0; i < view->node_count; i++) {
        any_is_lost = any_is_lost || view->nodes[i].lost;
    }
    uint32_t count = 0;
    for (uint32_t slot = 0; slot < SLOT_COUNT && any_is_lost; slot++) {
        count += is_emptied(before, view, (uint16_t)slot);
    }
    return count;
}

int waits_find_gravest(const struct view *view, const struct waits *waits)
{
    for (int reason = WAIT_TO_BE_SERVED; reason <= WAIT_TO_MOVE; reason++) {
        int gravest = -1;
        uint32_t most = 0;
        for (size_t i = 0; i < view->node_count; i++) {
            const uint32_t slots = waits[i].slots[reason];
            const uint32_t rank = slots + (view->nodes[i].status == NODE_DOWN ? SLOT_COUNT : 0);
            if (slots > 0 && rank > most) {
                most = rank;
                gravest = (int)i;
            }
        }
        if (gravest >= 0) {
            return gravest;
        }
    }
    return -1;
}
