/*
 * Explains why slots get no new copies: a node lacks the memory. The voters may hold a ring change
 * back for that, or a change that has begun may *stall*. Pure.
 */
#ifndef TORC_RING_DIAGNOSIS_SHORTAGE_H
#define TORC_RING_DIAGNOSIS_SHORTAGE_H

#include "ring/diagnosis/summary.h"
#include "ring/membership/capacity.h"

/* Appends the fields of INFO that tell of the shortage; info_read reads them. */
void shortage_write_info(const struct shortage *shortage, struct buf *out);
/* Sets the same fields of `info` directly. */
void shortage_fill_info(const struct shortage *shortage, struct node_info *info);

/* True if the ring change under way has yet to send slots to a node that lacks the memory for
 * them. The summary need not be judged. */
bool shortage_stalls_change(const struct summary *summary);
/* A rule of the diagnosis. It names the node, the slot if one is the cause, and what helps now. */
void shortage_explain(const struct summary *summary, struct findings *out);

#endif
