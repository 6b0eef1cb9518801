/*
 * Pulls the memory that commands will need into the CPU's cache: the slot, then the bucket of its
 * hash table, then the object. Each step needs the result of the previous one, so a caller does
 * each step for a whole batch before the next. These are hints: a wrong key only costs time. Runs
 * on workers and helpers.
 */
#ifndef TORC_NODE_CORE_SLOTS_PREFETCH_H
#define TORC_NODE_CORE_SLOTS_PREFETCH_H

#include "base/bytes.h"
#include "base/limits.h"
#include "node/core/node.h"
#include "node/core/slot.h"

#include <stddef.h>
#include <stdint.h>

struct counted_word;

/* The keys of one batch. Set `count` to 0 to begin. */
struct prefetch {
    size_t count;
    uint16_t slots[CONNECTION_BATCH_MAX];
    uint64_t hashes[CONNECTION_BATCH_MAX];
    bool has_id[CONNECTION_BATCH_MAX]; /* a write with a request ID */
};

/* The first step. */
static inline void prefetch_slot(const struct node *node, uint16_t slot)
{
    __builtin_prefetch(&node->slots[slot], 1);
    __builtin_prefetch(&node->slots[slot].copy.sequence, 1);
    __builtin_prefetch(&node->slots[slot].stamps, 1);
    __builtin_prefetch(store_keyspace(node->store, slot));
}

/* Adds one of at most CONNECTION_BATCH_MAX keys, and makes the first step for it. */
static inline void prefetch_add(struct prefetch *batch, const struct node *node, uint16_t slot,
                                uint64_t hash)
{
    batch->slots[batch->count] = slot;
    batch->has_id[batch->count] = false;
    batch->hashes[batch->count++] = hash;
    prefetch_slot(node, slot);
}

/* As prefetch_add, for a command in RESP that is not parsed yet. Assumes that its first argument is
 * the key. `has_id`: it has a request ID, so the slot will store its outcome. */
void prefetch_add_command(struct prefetch *batch, const struct node *node, uint16_t slot,
                          struct bytes command, bool has_id);
/* Makes the other two steps. */
void prefetch_finish(const struct prefetch *batch, const struct node *node);

/* Makes all steps for a walk over the keys of the first slots in counted->filled, at most until
 * those have `key_count` keys. Returns the first slot that it has left out, or the end of the word.
 */
uint32_t prefetch_walk(const struct node *node, const struct counted_word *counted,
                       size_t key_count);

#endif
