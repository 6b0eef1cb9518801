/*
 * A string as an array of bits. Bit 0 is the most significant bit of byte 0, as in Redis. Pure
 * functions without allocation; any thread.
 */
#ifndef TORC_NODE_STORE_ALGORITHMS_BITMAP_H
#define TORC_NODE_STORE_ALGORITHMS_BITMAP_H

#include "base/bytes.h"
#include "node/store/algorithms/vector.h"

#include <stdint.h>

struct bit_range {
    uint64_t first;
    uint64_t end; /* after the last bit; not below `first` */
};

/* Reads 1 to 64 bits as a big-endian number. Bits after the end of the map are 0. */
uint64_t bitmap_read(struct bytes map, struct bit_range range);
/* Writes the low 1 to 64 bits of `value`. Here and below the range must lie within the map. */
void bitmap_write(char *map, struct bit_range range, uint64_t value);
/* Counts the bits that are 1. */
uint64_t bitmap_count(enum vector_path path, struct bytes map, struct bit_range range);
/* Returns the position of the first bit with that value, or range.end. */
uint64_t bitmap_find(struct bytes map, struct bit_range range, bool bit);

enum bit_operation {
    BIT_AND,
    BIT_OR,
    BIT_XOR,
    BIT_NOT,
    BIT_DIFF,  /* in the first source, and in no other */
    BIT_DIFF1, /* not in the first source, but in another */
    BIT_ANDOR, /* in the first source, and in another */
    BIT_ONE,   /* in exactly one source */
};
static inline bool bit_operation_compares_first(enum bit_operation operation)
{
    return operation == BIT_DIFF || operation == BIT_DIFF1 || operation == BIT_ANDOR;
}

/* Writes `size` bytes. Shorter sources are padded with zeros. `count` is at least 1; exactly 1 for
 * BIT_NOT, and at least 2 if the first source is compared with the others. Sources may begin at
 * `out`, but must not overlap it otherwise. */
void bitmap_combine(enum vector_path path, enum bit_operation operation,
                    const struct bytes *sources, size_t count, char *out, size_t size);

#endif
