/*
 * Whether one more node of the cluster may be stopped: what /safe-to-stop answers. A pure function
 * of the view.
 */
#ifndef TORC_NODE_CONTROL_HEALTH_STOP_CHECK_H
#define TORC_NODE_CONTROL_HEALTH_STOP_CHECK_H

#include "base/buf.h"
#include "ring/view/view.h"

#include <stdbool.h>

/* True if the view has the voters that the cluster should have. */
bool stop_check_voters(const struct view *view);
/* Appends a line for each reason not to stop a node now, in the order of the view's nodes. If there
 * is no line, any one node can be stopped without loss of data. Out of memory shows in
 * reasons->failed. */
void stop_check(const struct view *view, struct buf *reasons);

#endif
