/*
 * Buffers small keys, and emits them grouped by slot. A node stores a run of keys of one slot
 * faster than scattered keys, because the slot's tables stay in its CPU cache. Pure.
 *
 * Neighbouring slots share a batch, which is sorted when it is full. With a buffer for each slot,
 * this program would suffer the cache misses instead.
 */
#ifndef TORC_CLIENT_IMPORT_SLOT_BATCHES_H
#define TORC_CLIENT_IMPORT_SLOT_BATCHES_H

#include "base/buf.h"
#include "ring/slot.h"

#define SLOT_BATCHES 256
#define SLOT_BATCH_SIZE ((size_t)160 * 1024)

/* What a RESTORE needs. */
struct dumped_key {
    struct bytes name;
    struct bytes value; /* encoded as in an RDB file */
    uint64_t expire_at_ms;
    int64_t idle_s;        /* -1 = unknown */
    uint32_t memory_bytes; /* at a node; an estimate */
    int16_t frequency;     /* -1 = unknown */
    uint16_t slot;
    uint16_t database;
    uint16_t version;
    uint8_t type; /* the type byte of the RDB file */
    uint8_t kind; /* enum rdb_kind */
};

/* The key is borrowed for the call. After an error, the rest of the batch is discarded. */
typedef int key_receiver(void *context, const struct dumped_key *key);

/* Set the first two fields, and zero the rest. */
struct slot_batches {
    key_receiver *receive;
    void *context;
    struct buf batches[SLOT_BATCHES];
    bool was_emitted[SLOT_BATCHES];
};

void slot_batches_deinit(struct slot_batches *batches);
/* Buffers a copy of the key, and may emit a batch. A large key is emitted at once; the small keys
 * of a slot keep their order. 0, or the receiver's error. */
int slot_batches_add(struct slot_batches *batches, const struct dumped_key *key) TORC_MUST_USE;
/* Emits all buffered keys, and frees the memory. */
int slot_batches_flush(struct slot_batches *batches) TORC_MUST_USE;

#endif
