#include "node/transactions/commit/silent_nodes.h"

#include "node/bus/links.h"
#include "node/core/peers.h"
#include "node/core/worker.h"

static bool node_is_silent(const struct worker *worker, const struct view_node *node,
                           uint64_t now_ms)
{
    if (node->status == NODE_DOWN || node_id_equal(&node->id, &worker->node->id)) {
        return false;
    }
    const struct peer *peer = peers_get(worker->node->peers, &node->id);
    return peer != NULL && link_is_silent(worker->links->by_peer[peer->index], 1000 * now_ms);
}

bool silent_nodes_exist(const struct worker *worker, uint64_t now_ms)
{
    bool has_silent_link = false;
    for (size_t i = atomic_load(&worker->node->peers->count); i > 0 && !has_silent_link; i--) {
        has_silent_link = link_is_silent(worker->links->by_peer[i - 1], 1000 * now_ms);
    }
    const struct view *view = worker->view;
    for (size_t i = 0; has_silent_link && view != NULL && i < view->node_count; i++) {
        if (node_is_silent(worker, &view->nodes[i], now_ms)) {
            return true;
        }
    }
    return false;
}

bool silent_nodes_hold_up(const struct worker *worker, uint16_t slot, bool writes, uint64_t now_ms)
{
    const struct view *view = worker->view;
    uint16_t owners[COPIES_MAX];
    const size_t count = view == NULL ? 0 : view_owners(view, slot, owners);
    for (size_t rank = 0; rank < count && (writes || rank == 0); rank++) {
        if (node_is_silent(worker, &view->nodes[owners[rank]], now_ms)) {
            return true;
        }
    }
    return false;
}
