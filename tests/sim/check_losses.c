/* Which slots may have lost what was acknowledged: those all of whose in-sync copies are gone. */
#include "tests/sim/check_history.h"
#include "tests/sim/cluster_node.h"

#include <stdio.h>
#include <string.h>

/* The process that the view speaks of is there, and so is its memory. */
static bool is_intact(struct cluster *cluster, const struct view_node *node)
{
    const struct sim_node *process = sim_find(cluster, &node->id);
    return process != NULL && !process->dying &&
           (process->state == SIM_RUNNING || process->state == SIM_PAUSED) &&
           process->incarnation == node->incarnation;
}

/* The last view under which the node may have served. One that is up serves under this one, unless
 * it left before it knew it: the next view will say so. */
static uint64_t last_served(struct cluster *cluster, const struct view *view,
                            const struct view_node *node)
{
    const struct sim_node *process = sim_find(cluster, &node->id);
    if (node->status != NODE_UP) {
        return node->last_up;
    }
    bool left = process != NULL && process->left_incarnation == node->incarnation;
    return left && process->left_epoch < view->epoch ? process->left_epoch : view->epoch;
}

static bool is_held(struct cluster *cluster, const struct view *view, uint16_t slot,
                    const struct sim_node *but)
{
    uint16_t nodes[COPIES_MAX];
    size_t count = view_owners_placed(view, slot, nodes);
    uint64_t newest = 0;
    for (size_t i = 0; i < count; i++) {
        uint64_t last = last_served(cluster, view, &view->nodes[nodes[i]]);
        newest = last > newest ? last : newest;
    }
    for (size_t i = 0; i < count; i++) {
        const struct view_node *node = &view->nodes[nodes[i]];
        bool counts = last_served(cluster, view, node) == newest && !node->lost;
        if (counts && is_intact(cluster, node) && sim_find(cluster, &node->id) != but) {
            return true;
        }
    }
    return false;
}

/* From now on the key may be gone, or be what some older copy has. */
static void may_change(struct cluster *cluster, unsigned key)
{
    struct operation operation = {.kind = OPERATION_DEL, .invoked_us = cluster->network.now_us};
    history_end(cluster->history, key, history_begin(cluster->history, key, &operation),
                OUTCOME_UNKNOWN, 0, 0);
    operation.kind = OPERATION_SET;
    for (size_t i = 0; i < cluster->node_count && cluster->setup.keeps_older; i++) {
        const struct sim_node *node = cluster->nodes[i];
        operation.argument = node->stores[0] == NULL ? VALUE_ABSENT : sim_value(node, key);
        if (operation.argument != VALUE_ABSENT) {
            history_end(cluster->history, key, history_begin(cluster->history, key, &operation),
                        OUTCOME_UNKNOWN, 0, 0);
        }
    }
}

/* True if the newest view has taken the slot from nodes of which none is left: it gives up a node
 * and its slots at once if an operator removes one that is down. */
static bool is_given_up(const struct cluster *cluster, const struct view *view, uint16_t slot)
{
    uint16_t nodes[COPIES_MAX];
    const struct view *before =
        cluster->newest_epoch == 0 ? NULL : cluster->views[cluster->newest_epoch - 1];
    size_t count = before == NULL ? 0 : view_owners_placed(before, slot, nodes);
    size_t gone = 0;
    for (size_t i = 0; i < count; i++) {
        const struct view_node *node = &before->nodes[nodes[i]];
        int now = view_find(view, &node->id);
        gone += now < 0 ? node->status == NODE_DOWN : view->nodes[now].lost;
    }
    return count > 0 && gone == count;
}

void check_losses(struct cluster *cluster)
{
    const struct view *view = cluster->views[cluster->newest_epoch];
    if (view == NULL) {
        return;
    }
    bool newly[SLOT_COUNT] = {0};
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        bool lost = !is_held(cluster, view, slot, NULL) || is_given_up(cluster, view, slot);
        newly[slot] = lost && !cluster->lost[slot];
        cluster->lost[slot] = lost;
        cluster->seen.losses += newly[slot];
        if (newly[slot]) {
            cluster->lost_us[slot] = cluster->network.now_us;
            cluster_note(cluster, "slot %u: no copy that counts is left", slot);
        }
    }
    for (unsigned key = 0; key < CLUSTER_KEYS; key++) {
        if (newly[cluster_slot(key)]) {
            may_change(cluster, key);
        }
    }
}

void check_left(struct cluster *cluster, uint64_t asked_us)
{
    uint64_t losses = cluster->seen.losses;
    check_losses(cluster);
    if (cluster->crashed_us >= asked_us) {
        cluster->seen.excused += cluster->seen.losses - losses;
    } else if (cluster->seen.losses != losses) {
        cluster_fail(cluster, "leaving: a node took the last copy of a slot along");
    }
}

bool check_majority_stays(struct cluster *cluster, const struct sim_node *but)
{
    const struct view *view = cluster->views[cluster->newest_epoch];
    size_t voters = 0;
    for (size_t i = 0; i < view->voter_count; i++) {
        const struct sim_node *voter = sim_find(cluster, &view->voters[i]);
        voters += voter != but && voter->state == SIM_RUNNING && !voter->leaving;
    }
    return voters > view->voter_count / 2;
}

/* Once two nodes are healthy, a single voter shares its vote with the other, and with a node that
 * is away. So a cluster of three or more needs two nodes, whoever votes at the moment. */
static bool two_nodes_stay(struct cluster *cluster, const struct view *view,
                           const struct sim_node *but)
{
    size_t staying = 0;
    for (size_t i = 0; i < view->node_count; i++) {
        const struct sim_node *node = sim_find(cluster, &view->nodes[i].id);
        staying += node != NULL && node != but && node->state == SIM_RUNNING && !node->leaving;
    }
    return staying >= 2 || view->node_count < 3;
}

bool check_bears_loss(struct cluster *cluster, const struct sim_node *node)
{
    const struct view *view = cluster->views[cluster->newest_epoch];
    bool bears = check_majority_stays(cluster, node) && two_nodes_stay(cluster, view, node);
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        bears = bears && is_held(cluster, view, slot, node);
    }
    return bears;
}
