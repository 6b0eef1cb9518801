/*
 * Copies a large value in pieces, while it is used and changed. Source of a piece's format:
 * docs/internals/protocol.md, "Pieces". Like everything in the store this is pure; the caller holds
 * the slot's lock.
 */
#ifndef TORC_NODE_STORE_KEYS_PIECE_H
#define TORC_NODE_STORE_KEYS_PIECE_H

#include "node/store/store.h"
#include "node/store/value_type.h"

#define PIECE_OBJECT_MIN (256u * 1024) /* smaller objects are copied at once */

/* True for a value that takes more than a moment to copy. */
bool object_is_big(const struct object *object);
/* How many elements of the value take about `budget` bytes; at least one. For a string: bytes. */
size_t object_elements_within(const struct object *object, size_t budget);
/*
 * Appends a piece of about `budget` bytes, beginning at the cursor; 0 = the beginning. Returns the
 * cursor of the next piece, 0 = there is none. For a list the cursor is the number of values before
 * it, for a string the number of bytes. For a stream, entries are in order, and pieces go up to the
 * end of a block. For other types, every member that exists from the first call to the last is in
 * some piece, whatever else changes. If there is no memory, out->failed is set.
 */
uint64_t object_piece(const struct object *object, uint64_t cursor, size_t budget, struct buf *out);
/* Adds a piece to the pieces before it. `first`: the piece replaces what the key held. 0,
 * TORC_ECORRUPT (part of the piece may have been added), TORC_ENOMEM. */
int keyspace_add_piece(struct keyspace *keys, struct bytes key, uint64_t hash, struct bytes piece,
                       uint64_t expire_at_ms, bool first) TORC_MUST_USE;

/* Call this after the effect in argv has been executed on its only key. `object` is the value
 * afterwards; NULL if the key is gone. *cursor is that of the next piece; for a list it is adjusted
 * when values are added or removed at the head. */
enum piece_effect piece_effect(const struct object *object, const struct bytes *argv, size_t argc,
                               uint64_t *cursor);
/* True for an effect that may be one of several of the same command. For example, any command may
 * first remove expired fields, and XACKDEL has the effects XACK and XDEL. piece_effect judges such
 * an effect correctly whatever the other effects do. If several effects always restarted the
 * pieces, a busy value would never arrive. */
bool piece_effect_is_combinable(struct bytes name);

#endif
