/* Whenever a reply leaves: each replica that would answer a read has all that the reply rests on,
 * and no more than the others that would. Clients ask too seldom to notice. */
#include "tests/sim/cluster_node.h"

/* No reply rests on an effect that a current copy lacks. A node that has not seen the newest view
 * may be wrong about its copy, but no takeover accepts its answer. Whether a slot may begin empty
 * or older is for check_losses to say. */
void check_current(struct cluster *cluster, const struct sim_node *node)
{
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        const struct copy *copy = &node->copies[slot];
        const struct copy_position ours = copy_position(copy);
        const bool has_begun_empty = ours.complete && ours.sequence == 0;
        if (copy->is_current && copy->epoch == cluster->newest_epoch && !has_begun_empty &&
            !cluster->setup.keeps_older &&
            copy_position_compare(&ours, &cluster->answered[slot]) < 0) {
            cluster_fail(cluster, "current: node %u lacks an answered write of slot %u",
                         node->index, slot);
        }
    }
}

void check_replicas(struct cluster *cluster, uint16_t slot, struct copy_position seen)
{
    const struct sim_node *first = NULL;
    cluster->answered[slot] = seen;
    for (size_t i = 0; i < cluster->node_count; i++) {
        const struct sim_node *node = cluster->nodes[i];
        if (node->state != SIM_RUNNING || !sim_is_readable(node, slot, sim_has_lease(node))) {
            continue;
        }
        const struct copy_position ours = copy_position(&node->copies[slot]);
        first = first == NULL ? node : first;
        const struct copy_position theirs = copy_position(&first->copies[slot]);
        if (copy_position_compare(&ours, &seen) < 0 || copy_position_compare(&ours, &theirs) != 0) {
            cluster_fail(cluster, "replicas: node %u would answer from another state of slot %u",
                         node->index, slot);
        }
    }
}

static bool awaits(const struct copy *copy, uint16_t peer)
{
    bool found = false;
    for (size_t i = 0; i < copy->member_count; i++) {
        found =
            found || (copy->members[i].peer == peer && copy->members[i].stage == MEMBER_ATTACHED);
    }
    for (size_t i = 0; i < copy->former_count; i++) {
        found = found || copy->formers[i].stream->peer == peer;
    }
    return found;
}

void check_replicas_awaited(struct cluster *cluster, const struct sim_node *primary)
{
    for (size_t i = 0; i < cluster->node_count && sim_has_lease(primary); i++) {
        const struct sim_node *node = cluster->nodes[i];
        for (uint16_t slot = 0; slot < SLOT_COUNT && sim_has_lease(node); slot++) {
            const struct copy *copy = &primary->copies[slot];
            if (copy_leads(copy) && node->copies[slot].readable && !awaits(copy, node->index)) {
                cluster_fail(cluster,
                             "replicas: node %u answers reads of slot %u, and is not awaited",
                             node->index, slot);
            }
        }
    }
}
