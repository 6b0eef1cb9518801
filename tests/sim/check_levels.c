/* Feature levels: nobody has a view that it cannot read, nor is a member of the cluster without
 * being able to; the level never falls, and rises in the end; nobody is up below the floor. */
#include "ring/feature_level.h"
#include "tests/sim/cluster_node.h"

#include <stdio.h>

void check_level(struct cluster *cluster, const struct sim_node *node, const struct view *view)
{
    if (view->level > node->level) {
        cluster_fail(cluster, "levels: node %u cannot read epoch %llu", node->index,
                     (unsigned long long)view->epoch);
    }
}

/* One that is down and lost may have been given up, unless it votes. */
static bool must_read(const struct view *view, const struct view_node *node)
{
    return node->status != NODE_DOWN || !node->lost || view_is_voter(view, &node->id);
}

void check_level_of_members(struct cluster *cluster, const struct view *view)
{
    const struct view *before = cluster->views[view->epoch - 1];
    if (before != NULL && view->level < before->level) {
        cluster_fail(cluster, "levels: that of the cluster falls at epoch %llu",
                     (unsigned long long)view->epoch);
    }
    for (size_t i = 0; i < view->node_count; i++) {
        const struct view_node *member = &view->nodes[i];
        const struct sim_node *node = sim_find(cluster, &member->id);
        const uint16_t level = sim_level_of_run(node, member->incarnation);
        if (level_is_below_floor(level)) {
            continue; /* that run wrote the old files, and has ended */
        }
        if (level_is_below_floor(view->level)) {
            cluster_fail(cluster, "levels: epoch %llu is below the floor, and admits node %u",
                         (unsigned long long)view->epoch, node->index);
        } else if (must_read(view, member) && level < view->level) {
            cluster_fail(cluster, "levels: epoch %llu has level %u, which node %u cannot read",
                         (unsigned long long)view->epoch, view->level, node->index);
        }
    }
}

void check_level_risen(const struct cluster *cluster, char *why, size_t size)
{
    const struct view *view = cluster->views[cluster->newest_epoch];
    if (view->level != FEATURE_LEVEL) {
        (void)snprintf(why, size, "the cluster's level is %u", view->level);
    }
}
