#include "ring/membership/membership_input.h"

#include "ring/membership/target_ring.h"

static const struct member_fact *find_fact(const struct membership_input *input,
                                           const struct node_id *id)
{
    size_t low = 0;
    size_t high = input->fact_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = node_id_compare(&input->facts[middle].node.id, id);
        if (order == 0) {
            return &input->facts[middle];
        }
        if (order < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return NULL;
}

const struct member_fact *membership_fact(const struct membership_input *input,
                                          const struct node_id *id)
{
    const struct member_fact *fact = find_fact(input, id);
    return fact == NULL || fact->gone ? NULL : fact;
}

bool member_fact_is_valid(const struct member_fact *fact)
{
    struct view_node node = fact->node;
    node.status = NODE_UP;
    node.weight_target = 0;
    return view_node_is_well_formed(&node);
}

const struct member_fact *membership_fact_of_run(const struct membership_input *input,
                                                 const struct view_node *node)
{
    const struct member_fact *fact = find_fact(input, &node->id);
    return fact != NULL && fact->node.incarnation == node->incarnation ? fact : NULL;
}

bool membership_is_settled(const struct membership_input *input)
{
    for (size_t i = 0; i < input->view->node_count; i++) {
        if (input->view->nodes[i].status == NODE_UP &&
            input->states[i].report.complete_epoch != input->view->epoch) {
            return false;
        }
    }
    return true;
}

bool membership_complete_ring(const struct membership_input *input, struct view *next)
{
    struct shortage ignored = {0};
    struct shortage *shortage = input->shortage != NULL ? input->shortage : &ignored;
    return target_ring_complete(input->view, input->states, next, shortage);
}
