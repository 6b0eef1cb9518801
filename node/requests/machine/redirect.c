#include "node/requests/machine/redirect.h"

#include "node/core/peers.h"
#include "node/core/worker.h"

/* True if `owner` may not have the view yet in which it took the slot from this node. It would
 * redirect the client back here, again and again until the client gives up. */
static bool may_lack_view(struct worker *worker, uint16_t slot, const struct node_id *owner)
{
    struct node *node = worker->node;
    const uint64_t left_epoch = atomic_load(&node->slots[slot].left_epoch);
    const struct peer *peer = left_epoch == 0 ? NULL : peers_find(node->peers, owner);
    return peer != NULL && atomic_load(&peer->asked_epoch) < left_epoch;
}

bool redirect_moved(struct worker *worker, uint16_t slot, bool tls, struct reply_writer *writer)
{
    /* Nothing here takes the slot's lock, so that a busy copy does not change the reply. */
    if (slot_roles_is_primary(&worker->node->slot_roles, slot)) {
        return false;
    }
    const struct view *view = worker_view(worker);
    uint16_t owners[COPIES_MAX];
    if (view_owners(view, slot, owners) == 0) {
        reply_error(writer, "CLUSTERDOWN slot %u has no owner that is up", slot);
        return true;
    }
    const struct view_node *owner = &view->nodes[owners[0]];
    if (node_id_equal(&owner->id, &worker->node->id) || may_lack_view(worker, slot, &owner->id)) {
        return false;
    }
    reply_error(writer, "MOVED %u %s:%u", slot, view_node_client_host(owner),
                view_node_direct_port(owner, tls));
    stat_add(&worker->stats.moved_replies, 1);
    return true;
}
