#include "ring/view/plan.h"

#include <stdlib.h>

/* Owners of one slot, as indexes into plan->nodes. */
struct owners {
    size_t count;
    uint16_t node[COPIES_MAX];
};

/* Merges the two sorted lists of nodes; from_index[i] and to_index[i] say where node i of each view
 * went. */
static void merge_nodes(struct plan *plan, const struct view *from, const struct view *to,
                        uint16_t *from_index, uint16_t *to_index)
{
    size_t i = 0;
    size_t j = 0;
    while (i < from->node_count || j < to->node_count) {
        int order;
        if (i == from->node_count) {
            order = 1;
        } else if (j == to->node_count) {
            order = -1;
        } else {
            order = node_id_compare(&from->nodes[i].id, &to->nodes[j].id);
        }
        uint16_t at = (uint16_t)plan->node_count++;
        plan->nodes[at].id = order <= 0 ? from->nodes[i].id : to->nodes[j].id;
        if (order <= 0) {
            from_index[i++] = at;
        }
        if (order >= 0) {
            to_index[j++] = at;
        }
    }
}

static struct owners owners_now(const struct view *view, uint16_t slot, const uint16_t *index)
{
    struct owners owners;
    owners.count = view_owners_placed(view, slot, owners.node);
    for (size_t i = 0; i < owners.count; i++) {
        owners.node[i] = index[owners.node[i]];
    }
    return owners;
}

static struct owners owners_finally(const struct view *view, uint16_t slot, const uint16_t *index)
{
    const struct placement *placement = view->changing ? view->target : view->current;
    struct owners owners = {.count = 0};
    while (owners.count < COPIES_MAX && placement->owners[owners.count][slot] != PLACEMENT_NONE) {
        owners.node[owners.count] = index[placement->owners[owners.count][slot]];
        owners.count++;
    }
    return owners;
}

static void count_slot(struct plan *plan, const struct owners *from, const struct owners *to)
{
    for (size_t rank = 0; rank < from->count; rank++) {
        plan->nodes[from->node[rank]].slots_from[rank]++;
    }
    for (size_t rank = 0; rank < to->count; rank++) {
        plan->nodes[to->node[rank]].slots_to[rank]++;
        if (!view_list_has(from->node, from->count, to->node[rank])) {
            plan->copies_moved++;
        }
    }
    /* A slot that has a primary on one side only changes too. */
    if (from->count != 0 || to->count != 0) {
        if (from->count == 0 || to->count == 0 || from->node[0] != to->node[0]) {
            plan->primaries_moved++;
        }
    }
}

struct plan *plan_create(const struct view *from, const struct view *to)
{
    struct plan *plan = calloc(1, sizeof(*plan));
    size_t nodes_max = from->node_count + to->node_count;
    uint16_t *index = calloc(nodes_max + 1, sizeof(*index));
    if (plan == NULL || index == NULL) {
        goto fail;
    }
    plan->nodes = calloc(nodes_max + 1, sizeof(*plan->nodes));
    if (plan->nodes == NULL) {
        goto fail;
    }
    uint16_t *from_index = index;
    uint16_t *to_index = index + from->node_count;
    merge_nodes(plan, from, to, from_index, to_index);
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        struct owners before = owners_now(from, (uint16_t)slot, from_index);
        struct owners after = owners_finally(to, (uint16_t)slot, to_index);
        count_slot(plan, &before, &after);
    }
    free(index);
    return plan;
fail:
    free(index);
    free(plan);
    return NULL;
}

void plan_destroy(struct plan *plan)
{
    if (plan != NULL) {
        free(plan->nodes);
        free(plan);
    }
}
