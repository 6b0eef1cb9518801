/*
 * The registers of a HyperLogLog: which one an element raises, their dense packing, and the
 * estimate. hyperloglog.h has the string that stores them. Pure; any thread.
 */
#ifndef TORC_NODE_STORE_ALGORITHMS_HLL_REGISTERS_H
#define TORC_NODE_STORE_ALGORITHMS_HLL_REGISTERS_H

#include "base/bytes.h"
#include "node/store/algorithms/vector.h"

#include <stdint.h>

#define HLL_INDEX_BITS 14
#define HLL_REGISTERS (1u << HLL_INDEX_BITS)
#define HLL_VALUE_BITS 6
#define HLL_VALUES (1u << HLL_VALUE_BITS)
#define HLL_PACKED_SIZE (HLL_REGISTERS * HLL_VALUE_BITS / 8)

struct hll_register {
    unsigned index, value;
};

/* Unpacked, for unions and counting. Zeroed: the empty set. */
struct hll_registers {
    uint8_t values[HLL_REGISTERS];
};

/* The register that an element raises, and to which value. */
struct hll_register hll_register_of(struct bytes element);

/* `packed` has HLL_PACKED_SIZE bytes: six bits a register, the least significant bit first. */
unsigned hll_packed_get(const char *packed, unsigned index);
void hll_packed_set(char *packed, struct hll_register entry);
void hll_pack(enum vector_path path, const struct hll_registers *registers, char *packed);
/* Raises each register to at least its value in `packed`. */
void hll_merge_packed(enum vector_path path, struct hll_registers *registers, const char *packed);

/* The number of distinct elements, with a standard error of 0.81 %; at most INT64_MAX. */
int64_t hll_estimate(enum vector_path path, const struct hll_registers *registers);

#endif
