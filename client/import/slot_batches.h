/*
 * Holds small keys back, and gives them out slot by slot. A node takes a row of keys of one slot
 * faster than scattered ones, because the slot's tables are in its processor's cache. Pure.
 *
 * Neighbouring slots share a batch, which is sorted when it is full: appending to one for each slot
 * would miss this processor's cache instead.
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
    struct bytes value; /* as a file has it */
    uint64_t expire_at_ms;
    int64_t idle_s;    /* -1 = not said */
    int16_t frequency; /* the same */
    uint16_t slot;
    uint16_t database;
    uint16_t version;
    uint8_t type; /* as the file has it */
    uint8_t kind; /* enum rdb_kind */
};

/* The key is borrowed for the call. An error ends the giving, and the rest of the batch is lost. */
typedef int key_receiver(void *context, const struct dumped_key *key);

/* Set the first two, and zero the rest. */
struct slot_batches {
    key_receiver *receive;
    void *context;
    struct buf batches[SLOT_BATCHES];
    bool has_given[SLOT_BATCHES];
};

void slot_batches_deinit(struct slot_batches *batches);
/* Copies the key, and may give out others. It gives out a large key at once; else the keys of a
 * slot keep their order. 0, or the receiver's error. */
int slot_batches_add(struct slot_batches *batches, const struct dumped_key *key) TORC_MUST_USE;
/* Gives out all, and frees the memory. */
int slot_batches_flush(struct slot_batches *batches) TORC_MUST_USE;

#endif
