/*
 * Room for a replica. Each primary bounds the sum of its slots, but large values can gather at one
 * replica, and a node cannot evict its copies. So a node that lacks room asks the others to shrink
 * the slots that it copies: see requests/room_request.h. This is the side that is asked.
 *
 * The slots stay at the lower size while the replica repeats its request. Writes are neither
 * delayed nor refused for that.
 *
 * A node to which slots move also says how many bytes of them it can take: its credit. Refills keep
 * to that (replicas/refills.c).
 */
#ifndef TORC_NODE_MEMORY_REPLICA_ROOM_H
#define TORC_NODE_MEMORY_REPLICA_ROOM_H

#include <stdint.h>

struct worker;

#define REPLICA_ROOM_MS 1000 /* a request or a credit holds for so long */

/* Evicts for a short time; node->evicts_for_replica says whether more is due. Worker 0, at each
 * tick. */
void replica_room_tick(struct worker *worker, uint64_t now_ms);

#endif
