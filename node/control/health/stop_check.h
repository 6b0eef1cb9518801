/*
 * Whether one more node of the cluster may be stopped: what /safe-to-stop answers. A pure function
 * of the view.
 */
#ifndef TORC_NODE_CONTROL_HEALTH_STOP_CHECK_H
#define TORC_NODE_CONTROL_HEALTH_STOP_CHECK_H

#include "base/buf.h"
#include "ring/view.h"

#include <stdbool.h>

/* True if no change of the view is called for to have the voters that the cluster should have. */
bool stop_check_voters(const struct view *view);
/* Appends a line for each reason not to stop a node now. None: any node may be stopped, and its
 * data stays. Lines are in the order of the view's nodes; out of memory shows in reasons->failed.
 */
void stop_check(const struct view *view, struct buf *reasons);

#endif
