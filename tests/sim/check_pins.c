/* With --pins: every node computes the same owners from a view, whichever view it had before. This
 * also counts what happens to pinned nodes, so that a run can prove that it has met those cases. */
#include "tests/sim/check_history.h"
#include "tests/sim/cluster_node.h"

#include <stdlib.h>
#include <string.h>

static void count_fates(struct pin_events *events, const struct view *before,
                        const struct view *view)
{
    for (size_t i = 0; i < before->pins_current.count; i++) {
        const struct node_id *id = &before->pins_current.items[i].owners[0];
        const enum node_status was = before->nodes[view_find(before, id)].status;
        const int now = view_find(view, id);
        if (now < 0) {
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
        count_fates(&cluster->seen.pins, cluster->views[view->epoch - 1], view);
    }
}
