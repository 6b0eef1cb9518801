/*
 * A small set of integers: a block of bytes with the integers in ascending order, all as wide as
 * the widest one needs. The caller owns the block and makes sure that there is room. Internal to
 * the store.
 */
#ifndef TORC_NODE_STORE_TYPES_SET_INTEGERS_H
#define TORC_NODE_STORE_TYPES_SET_INTEGERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct integers {
    char *data; /* need not be aligned; in the machine's byte order */
    uint32_t count;
    uint8_t width; /* bytes of each: 2, 4 or 8 */
};

static inline size_t integers_size(const struct integers *integers)
{
    return (size_t)integers->count * integers->width;
}

/* How many bytes the integer needs: 2, 4 or 8. */
uint8_t integer_width(int64_t value);
int64_t integers_at(const struct integers *integers, uint32_t index);
/* True if the integer is there. *index: where it is, or where it must be inserted. */
bool integers_find(const struct integers *integers, int64_t value, uint32_t *index);

/* Makes all integers wider, in place. The block must have room. */
void integers_widen(struct integers *integers, uint8_t width);
/* Inserts an integer at the index from integers_find. It must not be wider than the others, and the
 * block must have room. */
void integers_insert(struct integers *integers, uint32_t index, int64_t value);
void integers_remove(struct integers *integers, uint32_t index);

#endif
