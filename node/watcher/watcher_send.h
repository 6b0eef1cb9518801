/* The watcher's only message: the farewell for a run of the node that has ended (watcher.h). */
#ifndef TORC_NODE_WATCHER_WATCHER_SEND_H
#define TORC_NODE_WATCHER_WATCHER_SEND_H

#include "node/watcher/watcher.h"

/* Call it only when no thread of the run in `orders` can execute any more: otherwise a slot may get
 * two primaries. Blocks for about 0.3 s if the orders name voters. Reports no failure, because the
 * voters then wait for the lease to end. */
void watcher_send_farewell(const struct watcher_orders *orders);

#endif
