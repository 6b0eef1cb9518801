#include "node/control/readiness.h"

#include "node/control/control.h"
#include "node/control/stop_check.h"
#include "node/core/node.h"
#include "node/os/clock.h"
#include "node/os/service_manager.h"

/* A node that joins, or was replaced while it was away, gets its share in the next change of the
 * ring. One to which somebody gave weight 0 has all that it is to have. */
static bool has_share(const struct node *node, const struct view *view,
                      const struct view_node *self)
{
    return self->weight_current > 0 ||
           (!view->changing && self->weight_asked == node->config.weight);
}

void readiness_update(struct control *control, bool complete)
{
    struct node *node = control->node;
    const struct view *view = node_view(node);
    int index = view == NULL ? -1 : view_find(view, &node->id);
    const struct view_node *self = index < 0 ? NULL : &view->nodes[index];
    bool up = self != NULL && self->status == NODE_UP && self->incarnation == node->incarnation;
    bool ready = up && (atomic_load(&control->ready) ||
                        (complete && has_share(node, view, self) && stop_check_voters(view)));
    bool was_ready = atomic_exchange(&control->ready, ready);
    if (ready && !was_ready) {
        log_info(&node->log, "this node has all its copies; /readyz answers 200");
        service_manager_ready(&node->log);
    }
    view_release(view);
}

bool readiness_look(const struct node *node)
{
    return atomic_load(&node->control->ready) && watchdog_complaint(node) == NULL &&
           clock_lease_ms() < atomic_load(&node->lease_until_ms);
}

void readiness_of_stop(struct node *node, struct buf *reasons)
{
    const struct view *view = node_view(node);
    if (view == NULL) {
        buf_append_text(reasons, "this node has not joined a cluster yet\n");
        return;
    }
    if (clock_lease_ms() >= atomic_load(&node->lease_until_ms)) {
        buf_append_text(reasons, "this node has no lease, and may not know the others' state\n");
    }
    if (atomic_load(&node->unserved_slots) > 0) {
        buf_append_text(reasons, "this node is still taking slots over\n");
    }
    stop_check(view, reasons);
    view_release(view);
}
