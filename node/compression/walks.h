/*
 * Walks through all keys, a few at each step, for the values that no write has pointed to. A
 * *round* visits each slot once. It goes on only while the fill calls for it, so no more is
 * compressed than necessary. A first round spares hot values. If those take too much, a second
 * round takes them too.
 *
 * Any worker may take steps, one at a time. No slot lock may be held.
 */
#ifndef TORC_NODE_COMPRESSION_WALKS_H
#define TORC_NODE_COMPRESSION_WALKS_H

#include "node/compression/compressor.h"

#define WALK_STEP_BYTES (4u * 1024) /* of plain values: about 30 microseconds to compress */

/* How much the walk is needed at this fill. Any thread. */
enum walk_need walk_need(const struct node *node, enum walk_goal goal, int fill);
/* False if steps would most likely find nothing. Those are left to the ticks, so that writes do not
 * pay for them. */
bool walk_is_promising(const struct node *node, enum walk_goal goal, int fill);
/* Takes at most so many steps, until the slots have shrunk by `wanted` bytes. Returns by how many
 * they have. */
int64_t walk_some(struct compressor *compressor, enum walk_goal goal, unsigned steps,
                  int64_t wanted);
/* Compresses all values of a slot, whose lock the caller holds. */
void walk_whole_slot(struct compressor *compressor, struct slot *slot);

#endif
