#include "ring/gossip/farewell.h"

#define LIMIT_MS 200      /* answers must not be old when the last one comes; on a slow network */
#define LIMIT_MS_MAX 3200 /* it may take longer */

/* True if the node answered a ping that was sent after `since_ms`, and would not count on `self`.
 */
static bool stays(const struct farewell *farewell, const struct view *view, size_t index,
                  const struct node_id *self, const struct gossip *gossip)
{
    const struct view_node *node = &view->nodes[index];
    const struct gossip_member *member = gossip_find(gossip, &node->id);
    /* By an older view it might not know that this node leaves. */
    bool answered = member != NULL && member->incarnation == node->incarnation &&
                    member->epoch >= view->epoch && member->answered_ms >= farewell->since_ms;
    return answered && (!node->leaving || node_id_compare(&node->id, self) > 0);
}

enum seen { SEEN_NOT, SEEN_STAYS, SEEN_SILENT };

/* What one look at the view needs. */
struct look {
    const struct farewell *farewell;
    const struct view *view;
    const struct node_id *self;
    const struct gossip *gossip;
    uint8_t seen[NODES_MAX]; /* enum seen, by node of the view */
};

static bool is_there(struct look *look, size_t index)
{
    if (look->seen[index] == SEEN_NOT) {
        bool there = stays(look->farewell, look->view, index, look->self, look->gossip);
        look->seen[index] = there ? SEEN_STAYS : SEEN_SILENT;
    }
    return look->seen[index] == SEEN_STAYS;
}

/* True unless `self` is one of the nodes, and none of the others is there. */
static bool do_without(struct look *look, const uint16_t *nodes, size_t count)
{
    bool needed = false;
    bool kept = false;
    for (size_t i = 0; i < count; i++) {
        if (node_id_equal(&look->view->nodes[nodes[i]].id, look->self)) {
            needed = true;
        } else {
            kept = is_there(look, nodes[i]) || kept;
        }
    }
    return kept || !needed;
}

static bool voters_do_without(struct look *look)
{
    const struct view *view = look->view;
    size_t there = 0;
    if (!view_is_voter(view, look->self)) {
        return true;
    }
    for (size_t i = 0; i < view->voter_count; i++) {
        there += !node_id_equal(&view->voters[i], look->self) &&
                 is_there(look, (size_t)view_find(view, &view->voters[i]));
    }
    return there > view->voter_count / 2;
}

bool farewell_may_go(struct farewell *farewell, const struct view *view, const struct node_id *self,
                     struct gossip *gossip, uint64_t now_ms)
{
    struct look look = {.farewell = farewell, .view = view, .self = self, .gossip = gossip};
    if (farewell->epoch != view->epoch) {
        *farewell = (struct farewell){view->epoch, now_ms, LIMIT_MS};
    } else if (now_ms >= farewell->since_ms + farewell->limit_ms) {
        farewell->since_ms = now_ms;
        farewell->limit_ms *= farewell->limit_ms < LIMIT_MS_MAX ? 2 : 1;
    }
    bool may_go = voters_do_without(&look);
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t nodes[COPIES_MAX];
        size_t count = view_owners(view, (uint16_t)slot, nodes);
        if (count == 0 || view->nodes[nodes[0]].status != NODE_UP) {
            count = view_last_holders(view, (uint16_t)slot, nodes);
        }
        may_go = do_without(&look, nodes, count) && may_go;
    }
    for (size_t i = 0; i < view->node_count && !may_go; i++) {
        if (look.seen[i] == SEEN_SILENT) {
            gossip_call(gossip, &view->nodes[i].id, farewell->since_ms, now_ms);
        }
    }
    return may_go;
}
