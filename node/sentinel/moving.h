/*
 * Maintenance notifications, as Redis Enterprise has them. A RESP3 client that has sent
 * CLIENT MAINT_NOTIFICATIONS ON gets the push `MOVING sequence seconds host:port` before its node
 * stops in order, and the node waits for it to go. They need no Sentinel port. One thread: the
 * client's worker.
 */
#ifndef TORC_NODE_SENTINEL_MOVING_H
#define TORC_NODE_SENTINEL_MOVING_H

#include <stdint.h>

struct worker;

/* Regularly, and after a newer view came. Once the node leaves, it notifies the worker's clients,
 * and sets worker->clients_moved when they have gone or their time is over. */
void moving_tick(struct worker *worker, uint64_t now_ms);

#endif
