/* Logs what an operator wants to know of a new view, as events. Control thread. */
#ifndef TORC_NODE_CONTROL_HEALTH_VIEW_LOG_H
#define TORC_NODE_CONTROL_HEALTH_VIEW_LOG_H

#include "base/log.h"
#include "ring/view/view.h"

/* For a line about the step from one view to the other. `before` is NULL for a node's first view.
 * That is often a remembered one, so its lines are no events. */
struct log_event view_log_event(const struct view *before, const struct view *view,
                                enum log_event_kind kind, enum log_level level);

/* Logs the nodes whose status has changed, and the beginning and end of a ring change. */
void view_log(const struct log *log, const struct view *before, const struct view *view);

#endif
