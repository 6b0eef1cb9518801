#include "ring/gossip/missing_members.h"

#define PERIOD_MS 500

/* Without a majority no view takes a member down, so gossip's opinion counts too. A member that was
 * introduced, but never heard of, has no meta. */
static bool is_missing(const struct view_node *member, const struct gossip *gossip)
{
    const struct gossip_member *known = gossip_find(gossip, &member->id);
    return member->status == NODE_DOWN || known == NULL || known->status != GOSSIP_ALIVE ||
           known->meta.size == 0;
}

size_t missing_members_tick(struct missing_members *missing, const struct view *view,
                            const struct node_id *self, struct gossip *gossip, uint64_t now_ms,
                            size_t out[MISSING_PINGS_MAX])
{
    if (now_ms < missing->due_ms) {
        return 0;
    }
    /* A late call does not delay the next round. */
    missing->due_ms = now_ms - now_ms % PERIOD_MS + PERIOD_MS;
    for (size_t i = 0; i < view->removed_count; i++) {
        gossip_give_up(gossip, &view->removed[i], now_ms);
    }
    const int own_index = view_find(view, self);
    if (own_index < 0) {
        return 0;
    }
    size_t count = 0;
    for (size_t i = 0; i < view->node_count && count < MISSING_PINGS_MAX; i++) {
        const size_t index = ((size_t)own_index + missing->passed++) % view->node_count;
        if (index != (size_t)own_index && is_missing(&view->nodes[index], gossip)) {
            out[count++] = index;
        }
    }
    return count;
}
