/*
 * A walk over the keys of all slots and databases, in short steps. It meets every key that exists
 * from the first step to the last, as keyspace_scan does, unless its owner skips the key's slot.
 *
 * The owner locks the slot for each step, and so decides what happens at a busy slot. It may wait,
 * stop and go on later, or call key_walk_skip_slot. One thread at a time.
 */
#ifndef TORC_NODE_CORE_KEY_WALK_H
#define TORC_NODE_CORE_KEY_WALK_H

#include "node/core/slot.h"

struct node;

/* Zeroed: at the first key. */
struct key_walk {
    unsigned slot;         /* of the next step; SLOT_COUNT: the walk has ended */
    bool in_incoming;      /* among the keys of the slot's refill */
    uint64_t cursor;       /* see databases_at; 0 at a slot's first step */
    struct keyspace *keys; /* for the visitor: where its object is */
};

struct key_visitor {
    keyspace_visitor *visit;
    void *context;
    size_t step_keys, step_bytes; /* about how much one step visits; set one of the two */
    bool wants_incoming;          /* also the keys of a slot's refill, after the slot's own */
};

/* Visits some keys of one keyspace in `slot`, and returns that keyspace, or NULL. `slot` is the
 * walk's present slot, and the caller holds its lock. After its last key the walk moves on. */
struct keyspace *key_walk_step(struct key_walk *walk, struct slot *slot,
                               const struct key_visitor *visitor);
/* Leaves out the rest of the present slot. */
void key_walk_skip_slot(struct key_walk *walk);
/* Moves on to the first slot that has keys, without locking any. False: the walk has ended. */
bool key_walk_find_keys(struct key_walk *walk, const struct node *node);

#endif
