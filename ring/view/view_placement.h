/*
 * The placement of a view's current or target ring, with its pins. Views that follow each other
 * mostly place alike, and so share what was computed. Pure; a placement never changes, and any
 * thread may release it.
 */
#ifndef TORC_RING_VIEW_PLACEMENT_H
#define TORC_RING_VIEW_PLACEMENT_H

#include "ring/view/view.h"

/* Takes the placement from view->like, or computes it. *out has one reference. 0, or an error of
 * placement_build. */
int view_placement_create(struct placement **out, const struct view *view,
                          bool target) TORC_MUST_USE;
void view_placement_release(struct placement *placement); /* NULL is allowed */

/* The node as placement_build gets it. Its zone is borrowed from the view. */
struct placement_member view_placement_member(const struct view *view, bool target, size_t node);
/* The owners that a ring of the sealed view would give the slot without its pins; returns how
 * many. Unless the view is changing, its target ring is the current one. */
size_t view_placement_unpinned(const struct view *view, bool target, uint16_t slot,
                               uint16_t out[COPIES_MAX]);

#endif
