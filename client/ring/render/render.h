/*
 * The text output of `torc-ring status` and `torc-ring slots`. Lines have at most 80 columns,
 * except commands to copy; "~" marks text that was cut, which the JSON output has in full. Pure.
 */
#ifndef TORC_CLIENT_RING_RENDER_H
#define TORC_CLIENT_RING_RENDER_H

#include "base/buf.h"
#include "client/ring/model/pin_contents.h"
#include "client/ring/shared/cells.h"
#include "ring/diagnosis/summary.h"

/* These append to `out`, and set out->failed if memory runs out. */

/* After summary_judge. `contents` has an entry for each pin of the target ring. */
void render_status(struct buf *out, const struct summary *summary,
                   const struct pin_contents *contents, struct look look);
/* Either the notices, or all other findings. */
void render_findings(struct buf *out, const struct findings *findings, bool of_notices,
                     struct look look);
/* keys: zero-terminated. */
void render_slots(struct buf *out, const struct view *view, char *const *keys, int count);

#endif
