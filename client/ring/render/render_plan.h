/*
 * A proposed ring change as text: each node's load before and after, what would move or be
 * evicted, and how long that would take. Lines have at most 80 columns. Pure.
 */
#ifndef TORC_CLIENT_RING_RENDER_PLAN_H
#define TORC_CLIENT_RING_RENDER_PLAN_H

#include "client/ring/model/proposal.h"
#include "client/ring/shared/cells.h"

/* Appends to `out`, and sets out->failed if memory runs out. */
void render_plan(struct buf *out, const struct proposal *proposal, struct look look);

#endif
