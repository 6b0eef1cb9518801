/*
 * A stub stands for a value that is in a flash file (node/flash/). It is a compressed form whose
 * first byte is no dictionary's number, so an object with a stub is cloned, undone and freed like
 * any compressed one. Each stored copy of a stub counts as live bytes of its page. Pure.
 *
 *      absent, lost    stub   an item's trailer
 *      loaded          stub   needed_ms   the value
 *                      24     4
 *
 * This form exists only in memory, so it may change with any release.
 */
#ifndef TORC_NODE_STORE_COMPRESSION_STUB_H
#define TORC_NODE_STORE_COMPRESSION_STUB_H

#include "base/bytes.h"
#include "base/limits.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define STUB_SIZE 24
#define STUB_LOADED_SIZE (STUB_SIZE + sizeof(uint32_t))

/* The first byte. */
enum stub_state {
    STUB_LOADED = 253, /* the value is in memory too, and can be dropped without a write */
    STUB_ABSENT = 254,
    STUB_LOST = 255, /* absent, and its last read has failed */
};

struct stub {
    uint64_t address;                 /* of the record in the file; below 2^48 */
    uint32_t record_size, value_size; /* below 2^24 */
    uint16_t slot;
    uint8_t state; /* enum stub_state */
    uint8_t file;  /* see stub_counts.file */
    uint64_t hash; /* of the value, so that a refill compares it without a read; 0 = none */
};

/* What the stubs of one file add up to. Any thread. */
struct stub_counts {
    uint8_t file;        /* constant; by which a stub finds these counts */
    unsigned page_shift; /* constant */
    /* Constant pointer. By page: the bytes of live records, and the owner's pins. */
    _Atomic uint64_t *pages;
    _Atomic int64_t values;
    _Atomic int64_t name_bytes;            /* of their records, without the values */
    _Atomic int64_t absent;                /* bytes of the values that are not in memory */
    _Atomic int64_t absent_in[SLOT_COUNT]; /* the same by slot */
};

/* Gives the counts their number. False: the process has too many files. */
bool stub_counts_register(struct stub_counts *counts);
/* No stub of the file may be left. */
void stub_counts_unregister(struct stub_counts *counts);

static inline bool compressed_is_stub(struct bytes compressed)
{
    return (uint8_t)compressed.data[0] >= STUB_LOADED;
}

struct stub stub_decode(const char *stored);
void stub_encode(const struct stub *stub, char *stored);
/* Call it with 1 when a copy of the stub is stored, and with -1 when that copy is freed. */
void stub_count(const struct stub *stub, int change);

#endif
