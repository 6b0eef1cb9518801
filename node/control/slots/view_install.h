/*
 * Installs views: gives each slot its role, and opens and closes streams. The control thread does
 * this while the workers run; each slot changes under its lock.
 */
#ifndef TORC_NODE_CONTROL_SLOTS_VIEW_INSTALL_H
#define TORC_NODE_CONTROL_SLOTS_VIEW_INSTALL_H

#include "base/attributes.h"
#include "node/replicas/copy_adapter.h"
#include "ring/view.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct node;

/* Installs the view if it is newer than the present one, publishes it, and wakes the workers.
 * Retains the view. `peers` has room for NODES_MAX items, and receives the peer of each node of the
 * view. True if the view was newer. */
bool view_install(struct node *node, const struct copy_adapter *adapter, const struct view *view,
                  uint16_t *peers);

/* A slot that a long command holds does not get the view with the others: see struct late_slots.
 * Gives it the view if the command has ended. `peers` is what view_install has filled. */
void view_install_late(struct node *node, const struct copy_adapter *adapter,
                       const uint16_t *peers);
/* Does so until no slot is left. For a node that stops: a helper may wait for such a slot. */
void view_install_finish(struct node *node, const struct copy_adapter *adapter,
                         const uint16_t *peers);

/* What this node still has to do to carry out its view. */
struct view_progress {
    size_t unready;  /* slots that it leads but does not serve, or copies but does not follow */
    size_t unserved; /* the first kind alone */
    size_t busy;     /* slots that a long command holds: nothing is known of them */
};
struct view_progress view_progress_look(struct node *node);
/* The same for the slots of a bitmap. It takes those out in which this node has no role, and will
 * have none before the next view: in a large cluster nearly all. */
struct view_progress view_progress_look_at(struct node *node, uint64_t slots[SLOT_COUNT / 64]);

#endif
