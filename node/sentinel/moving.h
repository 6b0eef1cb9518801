/*
 * Maintenance notifications, as Redis Enterprise has them. A RESP3 client that has sent CLIENT
 * MAINT_NOTIFICATIONS ON gets the push `MOVING sequence seconds host:port` before its node shuts
 * down, and the node waits for the client to disconnect. The notifications need no Sentinel port.
 * One thread: the client's worker.
 */
#ifndef TORC_NODE_SENTINEL_MOVING_H
#define TORC_NODE_SENTINEL_MOVING_H

#include <stdint.h>

struct worker;

/* Call it regularly, and after each new view. Once the node is leaving, it notifies the worker's
 * clients. It sets worker->clients_moved when they have disconnected, or their time is over. */
void moving_tick(struct worker *worker, uint64_t now_ms);

#endif
