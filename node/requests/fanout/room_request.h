/* Tells the other nodes how much memory this node needs, or has left, for its replicas of their
 * slots: see memory/replica_room.h. */
#ifndef TORC_NODE_REQUESTS_FANOUT_ROOM_REQUEST_H
#define TORC_NODE_REQUESTS_FANOUT_ROOM_REQUEST_H

#include <stdint.h>

struct worker;

/* Sends node->room_request if it is new, and credits. A job of worker 0.
 * `disk_credit`: the bytes of refills that the node's disk can take; INT64_MAX = it logs none. */
void room_request_tick(struct worker *worker, uint64_t now_ms, int64_t disk_credit);

#endif
