/*
 * The text about pins in `status` and in a plan. These append to `out`, and set out->failed if
 * memory runs out. Pure.
 */
#ifndef TORC_CLIENT_RING_RENDER_PINS_H
#define TORC_CLIENT_RING_RENDER_PINS_H

#include "base/buf.h"
#include "client/ring/shared/cells.h"
#include "ring/view/view.h"

/* The pins of the target ring; nothing if it has none. */
void render_pins(struct buf *out, const struct view *view, struct look look);

/* In the following, `next` is the view in which a planned change has begun. */

/* For each slot whose pin changes: its owners before and after. */
void render_pin_changes(struct buf *out, const struct view *next);
/* Warns of a first pin, and of pins that become idle. Each line begins with `warning`. */
void render_pin_warnings(struct buf *out, const struct view *now, const struct view *next,
                         const char *warning);

#endif
