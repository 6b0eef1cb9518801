/*
 * A HyperLogLog as a string, byte for byte as Redis stores it. See hyperloglog.c for the bytes.
 * Clients can write any bytes into such a string, so every function checks what it reads. Pure; any
 * thread.
 *
 *      "HYLL" | encoding | 0 0 0 | cached count u64 | packed registers (dense), or runs (sparse)
 */
#ifndef TORC_NODE_STORE_ALGORITHMS_HYPERLOGLOG_H
#define TORC_NODE_STORE_ALGORITHMS_HYPERLOGLOG_H

#include "base/attributes.h"
#include "node/store/algorithms/hll_registers.h"

#define HLL_CACHE_AT 8
#define HLL_CACHE_SIZE 8
#define HLL_HEADER_SIZE 16
#define HLL_DENSE_SIZE (HLL_HEADER_SIZE + HLL_PACKED_SIZE)
#define HLL_SIZE_MAX (HLL_HEADER_SIZE + 2 * HLL_REGISTERS) /* a two-byte run for each register */

enum hll_encoding { HLL_DENSE = 0, HLL_SPARSE = 1, HLL_INVALID };

/* Checks the header and the size. All functions below need a string that is not HLL_INVALID. */
enum hll_encoding hll_encoding_of(struct bytes text);

/* The cached count; negative if it is stale. */
int64_t hll_cache_get(const char *header);
void hll_cache_set(char *header, int64_t count);
void hll_cache_invalidate(char *header);

/* Consecutive registers with one value. */
struct hll_run {
    unsigned value, length;
    unsigned size; /* bytes: 1 or 2; 0 if the string has no whole run at this offset */
};
struct hll_run hll_run_at(struct bytes sparse, size_t offset);

/* Raises each register to at least its value in `text`. 0 or TORC_ECORRUPT. */
int hll_merge(struct hll_registers *registers, struct bytes text) TORC_MUST_USE;

/* A copy to edit, so that a command that fails halfway changes nothing. */
struct hll_draft {
    size_t size;
    bool changed;        /* a register was raised */
    size_t hint_offset;  /* of a run near the last change: ascending changes take linear time */
    unsigned hint_index; /* its first register */
    char data[HLL_SIZE_MAX];
};

static inline struct bytes hll_draft_bytes(const struct hll_draft *draft)
{
    return (struct bytes){draft->data, draft->size};
}

/* These return 0 or TORC_ECORRUPT. None touches the cached count. */
/* A `text` of size 0 stands for the empty set. */
int hll_draft_init(struct hll_draft *draft, struct bytes text) TORC_MUST_USE;
/* Raises a register. A sparse draft becomes dense when it outgrows its encoding. */
int hll_draft_raise(struct hll_draft *draft, struct hll_register entry) TORC_MUST_USE;
int hll_draft_make_dense(struct hll_draft *draft) TORC_MUST_USE;
/* Sets all registers; none may become lower. */
int hll_draft_assign(struct hll_draft *draft, const struct hll_registers *registers) TORC_MUST_USE;

#endif
