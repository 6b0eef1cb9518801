/* Tells the other nodes how much room this one needs or has: see memory/replica_room.h. */
#ifndef TORC_NODE_REQUESTS_FANOUT_ROOM_REQUEST_H
#define TORC_NODE_REQUESTS_FANOUT_ROOM_REQUEST_H

#include <stdint.h>

struct worker;

/* Sends node->room_request, and repeats it while memory is tight. Sends credits. Worker 0, at each
 * tick. */
void room_request_tick(struct worker *worker, uint64_t now_ms);

#endif
