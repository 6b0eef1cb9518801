/* A *lone* node is a cluster that has never had another member, as when one node replaces one Redis
 * server. It is healthy without a replica. A cluster that has lost its other members is not. Pure.
 */
#ifndef TORC_RING_LONE_H
#define TORC_RING_LONE_H

#include "ring/view/view.h"

static inline bool view_is_lone(const struct view *view)
{
    return view->node_count == 1 && view->removed_count == 0;
}

/* True if the view has a member other than `self`. A node that joins is not in the view yet. */
static inline bool view_has_others(const struct view *view, const struct node_id *self)
{
    return view->node_count > 1 || view_find(view, self) < 0;
}

/* How many copies each slot of a healthy cluster has. */
static inline unsigned view_healthy_copies(const struct view *view)
{
    return view_is_lone(view) ? 1 : view_least_copies(view);
}

#endif
