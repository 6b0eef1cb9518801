/*
 * A connection's replies come in order, so a call that waits at a node holds up all calls behind
 * it: a write that waits for a frozen replica, or a read of the key that it writes. Only the node
 * knows which call will wait. So a shared node has two *lanes* of connections:
 *
 *      quick       for plain reads of one slot. The node answers at once, if only with WOULDWAIT
 *      ordinary    for all other calls, which wait in line
 *
 * A read has one attempt in the quick lane. Unless that brings its result, the read takes the
 * ordinary lane. read_order.h keeps the order of a thread's calls across the lanes. The near
 * cache's connections count as quick. Requires the handle's lock.
 */
#ifndef TORC_CLIENT_ENGINE_QUICK_LANE_H
#define TORC_CLIENT_ENGINE_QUICK_LANE_H

#include "client/engine/call.h"

#include <stdbool.h>

/* True if the handle's servers have a quick lane. */
bool quick_lane_exists(const struct torc *handle);
/* True if a new call may take the quick lane, as far as other calls of its thread allow. */
bool quick_lane_suits(const struct torc *handle, const struct call *call);
/* True if the node has just turned a quick connection away, and the read need not try again. */
bool quick_lane_is_paused(const struct torc *handle, const struct node *node,
                          const struct call *call);
/* True if this reply to a quick read is not its result. */
bool quick_lane_rejects(const struct call *call, const redisReply *reply);
/* Sends a quick read again, in the ordinary lane. It must be in no list. */
void quick_lane_leave(struct torc *handle, struct call *call);

#endif
