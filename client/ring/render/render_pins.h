/*
 * The text about pins in `status` and in a plan. These append to `out`, and set out->failed if
 * memory runs out. Pure.
 */
#ifndef TORC_CLIENT_RING_RENDER_PINS_H
#define TORC_CLIENT_RING_RENDER_PINS_H

#include "base/buf.h"
#include "client/ring/model/pin_contents.h"
#include "client/ring/model/proposal.h"
#include "client/ring/shared/cells.h"

/* The pins of the target ring; nothing if it has none. `contents` has an entry for each. */
void render_pins(struct buf *out, const struct view *view, const struct pin_contents *contents,
                 struct look look);

/* For each slot whose pin changes: its owners before and after. `next` is the view in which a
 * planned change has begun. */
void render_pin_changes(struct buf *out, const struct view *next);
/* Warns of a first pin, and of pins that are rewritten, become idle or are deleted. Each warning
 * begins with `warning`. */
void render_pin_warnings(struct buf *out, const struct proposal *proposal, const char *warning);
/* A line for each pin that a drain rewrites: the command that restores the pin once the nodes have
 * their weights again. Nothing for other changes. */
void render_moves_back(struct buf *out, const struct proposal *proposal);

#endif
