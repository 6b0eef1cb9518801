/*
 * The text output of `torc-ring watch`: a progress line of at most 80 columns, and a summary when
 * the ring change is over. Pure.
 */
#ifndef TORC_CLIENT_RING_RENDER_WATCH_H
#define TORC_CLIENT_RING_RENDER_WATCH_H

#include "client/ring/model/progress.h"
#include "client/ring/shared/cells.h"

/* Appends without a newline. */
void render_progress(struct buf *out, const struct progress *progress, struct look look);
/* Appends the summary of a change that took `seconds`. */
void render_end(struct buf *out, const struct progress *progress, double seconds);

#endif
