/*
 * Room for a replica. A node cannot evict its copies of other nodes' slots. If its own keys cannot
 * make the room for a large reply (core/headroom.h), it asks the other nodes to shrink the slots
 * that it copies: requests/room_request.h. This is the side that is asked.
 *
 * The slots stay at the lower size while the replica repeats its request. Writes are neither
 * delayed nor refused for that.
 */
#ifndef TORC_NODE_MEMORY_REPLICA_ROOM_H
#define TORC_NODE_MEMORY_REPLICA_ROOM_H

#include <stdbool.h>
#include <stdint.h>

struct node;
struct worker;

#define REPLICA_ROOM_MS 1000 /* a request holds for so long */

/* True while a request holds. Any thread. */
bool replica_room_is_wanted(const struct node *node);
/* Evicts for a short time. Worker 0, at each tick. */
void replica_room_tick(struct worker *worker, uint64_t now_ms);

#endif
