/* With --pins: every node computes the same owners from a view, whichever view it had before. A
 * ring change keeps the surviving owners of each pin, and a change of pins takes no share. This
 * also counts what happens to pinned nodes, so that a run can prove that it has met those cases. */
#include "ring/view/view_pins.h"
#include "tests/sim/check_history.h"
#include "tests/sim/cluster_node.h"

#include <stdlib.h>
#include <string.h>

static void count_fates(struct pin_events *events, const struct view *before,
                        const struct view *view)
{
    for (size_t i = 0; i < before->pins_current.count; i++) {
        const struct node_id *id = &before->pins_current.items[i].owners[0];
        const struct view_node *member = &before->nodes[view_find(before, id)];
        const enum node_status was = member->status;
        const int now = view_find(view, id);
        if (now < 0 || (view->nodes[now].removing && !member->removing)) {
            events->removals++;
        } else if (was == NODE_UP) {
            events->deaths += view->nodes[now].status == NODE_DOWN;
        } else {
            events->returns += view->nodes[now].status == NODE_UP;
        }
    }
    if (!pins_equal(&before->pins_current, &before->pins_target)) {
        events->changes += !view->changing;
        events->cancels += view->turned_back && !before->turned_back;
    }
}

/* Without zones, only fewer copies can displace an owner that keeps its weight. */
static void check_rewritten_pin(struct cluster *cluster, const struct view *view,
                                const struct pin *old)
{
    const struct pin *pin = pins_find(&view->pins_target, old->slot);
    uint16_t owners[COPIES_MAX];
    const size_t count = view_owners_target(view, old->slot, owners);
    size_t survivors = 0;
    size_t stay = 0;
    bool stops = false;
    for (size_t rank = 0; rank < old->owner_count; rank++) {
        const int node = view_find(view, &old->owners[rank]);
        /* A node that is given up owns nothing, even if a cancelled change restores its weight. */
        survivors +=
            view->nodes[node].weight_target > 0 && !view_node_is_given_up(&view->nodes[node]);
        stay += view_list_has(owners, count, node);
        stops = stops || (view->nodes[node].weight_target == 0 && view->nodes[node].leaving);
    }
    if (stops && pin != NULL && pin_equal(pin, old)) {
        return;
    }
    if (pin == NULL || view_pins_state(view, pin) != PIN_APPLIES ||
        (stay < survivors && stay < count)) {
        cluster_fail(cluster, "pins: epoch %llu takes slot %u from its pinned owners",
                     (unsigned long long)view->epoch, old->slot);
    } else {
        cluster->seen.pins.rewritten += !pin_equal(pin, old);
    }
}

/* `view` begins a ring change, perhaps as it ends the one of `before`. */
static void check_beginning(struct cluster *cluster, const struct view *before,
                            const struct view *view)
{
    const bool repairs = view_weights_differ(view);
    for (size_t i = 0; i < view->pins_current.count && repairs; i++) {
        const struct pin *pin = &view->pins_current.items[i];
        if (view_pins_state(before, pin) == PIN_APPLIES) {
            check_rewritten_pin(cluster, view, pin);
        }
    }
    if (cluster->has_sizes) {
        check_sizes(cluster, before, view);
    }
}

static void check_change_of_pins(struct cluster *cluster, const struct view *before,
                                 const struct view *view)
{
    bool takes_share = view_weights_differ(view);
    for (size_t i = 0; i < view->node_count; i++) {
        takes_share = takes_share || (view->nodes[i].left_out && !before->nodes[i].left_out);
    }
    if (takes_share) {
        cluster_fail(cluster, "pins: their change takes a share at epoch %llu",
                     (unsigned long long)view->epoch);
    }
    cluster->seen.pins.turned_back += view->changing && view->turned_back == before->turned_back &&
                                      !pins_equal(&view->pins_target, &before->pins_target);
}

static bool begins_change(const struct view *before, const struct view *view)
{
    if (!view->changing || !before->changing) {
        return view->changing;
    }
    bool follows = !view->turned_back;
    for (size_t i = 0; i < view->node_count; i++) {
        follows = follows && view->nodes[i].weight_current == before->nodes[i].weight_target;
    }
    return follows && view_weights_differ(view);
}

static void check_step(struct cluster *cluster, const struct view *before, const struct view *view)
{
    count_fates(&cluster->seen.pins, before, view);
    if (before->changing && !view_weights_differ(before)) {
        check_change_of_pins(cluster, before, view);
    } else if (begins_change(before, view)) {
        check_beginning(cluster, before, view);
    }
}

void check_pins(struct cluster *cluster, const struct sim_node *node, const struct view *view)
{
    struct buf bytes = {0};
    struct view *fresh = NULL;
    view_encode(view, &bytes);
    if (view_decode(&fresh, buf_bytes(&bytes), NULL) != 0) {
        abort();
    }
    if (memcmp(fresh->owners, view->owners, SLOT_COUNT * sizeof(*view->owners)) != 0) {
        cluster_fail(cluster, "pins: the owners at node %u do not follow from epoch %llu",
                     node->index, (unsigned long long)view->epoch);
    }
    view_release(fresh);
    buf_deinit(&bytes);
    if (cluster->views[view->epoch] == NULL && cluster->views[view->epoch - 1] != NULL) {
        check_step(cluster, cluster->views[view->epoch - 1], view);
    }
}
