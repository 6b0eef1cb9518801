/*
 * Installs views: gives each slot its role, and opens and closes streams. The control thread does
 * this while the workers run; each slot changes under its lock.
 */
#ifndef TORC_NODE_CONTROL_SLOTS_VIEW_INSTALL_H
#define TORC_NODE_CONTROL_SLOTS_VIEW_INSTALL_H

#include "base/attributes.h"
#include "node/replicas/copy_adapter.h"
#include "ring/view/view.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct node;

/* Gives each member of the view a peer. False: the table of peers or the memory has no room for one
 * now, and the view must not be installed. */
bool view_install_prepare(struct node *node, const struct view *view) TORC_MUST_USE;
/* Installs the view if it is newer than the present one, publishes it, and wakes the workers.
 * Retains the view. `peers` has room for NODES_MAX items, and receives the peer of each node of the
 * view. True if the view was newer. */
bool view_install(struct node *node, const struct copy_adapter *adapter, const struct view *view,
                  uint16_t *peers);

/* A slot that a long command holds gets the view later than the others (struct late_slots). Gives
 * the view to each such slot whose command has ended. `peers` is what view_install has filled. */
void view_install_late(struct node *node, const struct copy_adapter *adapter,
                       const uint16_t *peers);
/* Calls view_install_late until no slot is left. A node that stops must do so, because a helper may
 * be waiting for a late slot. */
void view_install_finish(struct node *node, const struct copy_adapter *adapter,
                         const uint16_t *peers);

/* What this node still has to do to apply its view. */
struct view_progress {
    size_t unready;  /* slots that it does not yet serve as primary or follow as replica */
    size_t unserved; /* slots that it does not yet serve as primary */
    size_t acting;   /* slots that it still serves, although they have a new primary */
    size_t busy;     /* slots that a long command holds, whose state is unknown */
};
struct view_progress view_progress_look(struct node *node);
/* Like view_progress_look, for the slots of a bitmap. Clears the bits of the slots in which this
 * node has no role in the present view, so that later calls are cheap in a large cluster. */
struct view_progress view_progress_look_at(struct node *node, uint64_t slots[SLOT_COUNT / 64]);

struct slot_set;
/* Adds the slots that nobody serves by the view, and of which this node has a current copy (see
 * replication/copy.h). `view` may be NULL. Any thread. */
void view_add_current_slots(struct node *node, const struct view *view, struct slot_set *slots);

#endif
