/*
 * One thread's part of compression: it decides about single values, and compresses or expands them.
 * It keeps its own references to the node's dictionaries, so that a value takes no shared lock.
 */
#ifndef TORC_NODE_COMPRESSION_COMPRESSOR_H
#define TORC_NODE_COMPRESSION_COMPRESSOR_H

#include "node/compression/compression_state.h"

#define RECENT_KEYS 4096u

struct compressor {
    struct worker *thread;
    struct encoder *encoder;

    /* A copy of the node's kinds. */
    uint64_t version;
    struct dictionary *dictionaries[KINDS]; /* retained; NULL = none */
    bool wants_samples[KINDS];
    struct kind_tally tallies[KINDS]; /* not yet passed on */
    uint64_t tallied_bytes;

    /* Set by compressor_begin. */
    bool is_on, is_forced;
    int fill;
    uint64_t began_ns;

    /* For compressor_end to pass on, since all threads share these counters. */
    int64_t copied_freed;
    int64_t missed_bytes[WALKS];

    bool notes_are_fruitless; /* the last ones have freed nothing */
    struct buf late_notes;    /* struct value_note; compression_tick tries them again */
    struct buf found;         /* the objects of one step of a walk */
    /* By the hash of a key: more bits of the hash, and how often the key was noted lately. */
    uint16_t recent[RECENT_KEYS];
};

/* Call these around all other functions. NULL: there is no memory. */
struct compressor *compressor_begin(struct worker *thread);
void compressor_end(struct compressor *compressor);
void compressor_destroy(struct compressor *compressor);

/* Acts on the thread's notes. `locked`: the only slot that they name, which the caller holds; or
 * NULL. Sets by how many bytes the slots of WALK_COPIED and WALK_PRIMARY have shrunk. */
void compressor_take_notes(struct compressor *compressor, struct slot *locked, int64_t freed[2]);

/* ---- single values; slot lock held ---- */

/* The bytes that the node would compress; size 0 if the value is not of that sort, or its key may
 * not be evicted. */
struct bytes compression_candidate(const struct worker *thread, struct keyspace *keys,
                                   const struct object *object);
/* For a value that a walk has found, and `plain` from compression_candidate. */
void compressor_compress(struct compressor *compressor, struct keyspace *keys,
                         const struct object *object, struct bytes plain);
/* Expands a compressed value if it should be plain and there is room. Renews it if its dictionary
 * is to be freed. */
void compressor_review(struct compressor *compressor, struct keyspace *keys,
                       const struct object *object);
/* Tells the ledger that a slot's keyspace had `before` bytes. Returns by how many it has shrunk. */
int64_t compressor_account(struct compressor *compressor, const struct slot *slot,
                           const struct keyspace *keys, size_t before);

#endif
