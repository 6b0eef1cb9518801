/*
 * The keys of a keyspace as they were at one moment, while it goes on changing. Each key of that
 * moment reaches a sink exactly once: when the scan comes to it, or just before its first change.
 * Pure; the caller holds the slot's lock.
 *
 *      hashes    0 ──── saved ────► cursor ──── pending, except for those in `handled` ────► end
 *
 * Only the names of keys that change ahead of the cursor take memory.
 */
#ifndef TORC_NODE_STORE_KEYS_SNAPSHOT_H
#define TORC_NODE_STORE_KEYS_SNAPSHOT_H

#include "node/store/store.h"

/* A callback that returns false ends the snapshot. Neither may change the keyspace. */
struct snapshot_sink {
    bool (*save)(struct snapshot_sink *sink, struct keyspace *keys, const struct object *object);
    /* The snapshot takes so many more bytes, or fewer. In the end the sum is 0. */
    bool (*charge)(struct snapshot_sink *sink, int64_t bytes);
    bool failed; /* a snapshot has ended for lack of memory, or because of a callback */
};

/* Begins one, unless the keyspace is empty. The sink is borrowed until it ends. */
void keyspace_snapshot_begin(struct keyspace *keys, struct snapshot_sink *sink);
/* Ends it, if there is one. Keys that are pending are not saved. */
void keyspace_snapshot_end(struct keyspace *keys);
/* False once all keys are saved. */
bool keyspace_has_snapshot(const struct keyspace *keys);
/* The object of that key if it has yet to be saved; else NULL. */
const struct object *keyspace_snapshot_pending(struct keyspace *keys, struct bytes key);

/* Saves pending keys of about *budget bytes, and lowers that by what it has looked at. If one of
 * them is big (piece.h), it saves nothing and returns that one: the caller saves it in pieces, and
 * then calls keyspace_snapshot_skip. If it changes before, the sink gets it like any other. */
const struct object *keyspace_snapshot_step(struct keyspace *keys, size_t *budget);
void keyspace_snapshot_skip(struct keyspace *keys, struct bytes key);

#endif
