/* Every epoch has one view, and the epochs of a node only grow. */
#include "tests/sim/check_history.h"
#include "tests/sim/cluster_node.h"

#include <stdio.h>
#include <string.h>

static void describe_view(struct cluster *cluster, const struct sim_node *by,
                          const struct view *view)
{
    char text[600];
    size_t size = 0;
    for (size_t i = 0; i < view->node_count; i++) {
        const struct view_node *node = &view->nodes[i];
        int wrote =
            snprintf(text + size, sizeof(text) - size, " %u:%s%s%s%s%s%s i%llu", node->id.bytes[19],
                     node->status == NODE_UP     ? "up"
                     : node->status == NODE_DOWN ? "DOWN"
                                                 : "syncing",
                     node->left_out ? ",left out"
                     : node->lost   ? ",lost"
                                    : "",
                     node->leaving ? ",leaving" : "", node->preferred ? ",preferred" : "",
                     node->removing ? ",removing" : "", view_is_voter(view, &node->id) ? ",v" : "",
                     (unsigned long long)node->incarnation);
        size += (size_t)wrote;
        if (size + 80 > sizeof(text)) {
            break;
        }
    }
    cluster_note(cluster, "node %u installs epoch %llu, level %u%s:%s", by->index,
                 (unsigned long long)view->epoch, view->level, view->changing ? " (changing)" : "",
                 text);
}

static bool same_view(const struct view *known, const struct view *view)
{
    struct buf encoded[2] = {{0}, {0}};
    view_encode(known, &encoded[0]);
    view_encode(view, &encoded[1]);
    bool same = bytes_equal(buf_bytes(&encoded[0]), buf_bytes(&encoded[1]));
    buf_deinit(&encoded[0]);
    buf_deinit(&encoded[1]);
    return same;
}

static bool is_up(const struct view *view, const struct node_id *id)
{
    int index = view_find(view, id);
    return index >= 0 && view->nodes[index].status == NODE_UP;
}

/* How many copies a slot can have in the end. */
static size_t copies_possible(const struct view *view)
{
    size_t count = 0;
    for (size_t i = 0; i < view->node_count; i++) {
        count += view->nodes[i].weight_target > 0 && view->nodes[i].status != NODE_DOWN;
    }
    return count < view->copies ? count : view->copies;
}

/* A slot has fewer copies than in the view before only if an owner went down. */
static void check_copy_counts(struct cluster *cluster, const struct view *before,
                              const struct view *view)
{
    size_t possible = copies_possible(view);
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t owners[COPIES_MAX];
        size_t had = 0;
        size_t count = view_owners(before, slot, owners);
        for (size_t i = 0; i < count; i++) {
            const struct node_id *id = &before->nodes[owners[i]].id;
            had += is_up(before, id) && is_up(view, id);
        }
        size_t has = view_owners(view, slot, owners);
        if (has < had && has < possible) {
            cluster_fail(cluster, "views: slot %u has %zu copies at epoch %llu, and had %zu", slot,
                         has, (unsigned long long)view->epoch, had);
        }
    }
}

void check_view(struct cluster *cluster, const struct sim_node *node, const struct view *view)
{
    if (view->epoch >= CLUSTER_VIEWS_MAX) {
        cluster_fail(cluster, "views: more than %d epochs in one run", CLUSTER_VIEWS_MAX);
        return;
    }
    if (node->view != NULL && view->epoch <= node->view->epoch) {
        cluster_fail(cluster, "views: node %u goes back to epoch %llu", node->index,
                     (unsigned long long)view->epoch);
    }
    check_level(cluster, node, view);
    if (cluster->proposes_pins) {
        check_pins(cluster, node, view);
    }
    const struct view *known = cluster->views[view->epoch];
    if (known == NULL) {
        check_level_of_members(cluster, view);
        cluster->views[view->epoch] = view_retain(view);
        cluster->decided_us[view->epoch] = cluster->network.now_us;
        cluster->newest_epoch =
            view->epoch > cluster->newest_epoch ? view->epoch : cluster->newest_epoch;
        describe_view(cluster, node, view);
        if (cluster->views[view->epoch - 1] != NULL) {
            check_copy_counts(cluster, cluster->views[view->epoch - 1], view);
        }
        check_losses(cluster);
        cluster_strike(cluster, node->index);
    } else if (!same_view(known, view)) {
        describe_view(cluster, node, known);
        describe_view(cluster, node, view);
        cluster_fail(cluster, "views: epoch %llu is not the same everywhere (node %u)",
                     (unsigned long long)view->epoch, node->index);
    } else {
        cluster_note(cluster, "node %u installs epoch %llu", node->index,
                     (unsigned long long)view->epoch);
    }
}
