/*
 * A packed run: values one after the other in a block of bytes, each with its size on both sides,
 * so that a run can be walked in both directions. Small sets, small sorted sets and the blocks of
 * streams are stored like this; for lists and hashes see element.h. The caller owns the block, and
 * decides how large it may get. The blocks of a stream have this format in its dump too
 * (docs/internals/protocol.md), so it must not change. Internal to the store.
 *
 *      value of up to 253 bytes     [size]      bytes      [size]
 *      longer                       [254][u32]  bytes [u32][254]
 *
 *      block    | free | value value value ... | free |
 *               0      start                   end    capacity
 */
#ifndef TORC_NODE_STORE_TYPES_PACKED_H
#define TORC_NODE_STORE_TYPES_PACKED_H

#include "base/bytes.h"

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#define PACKED_SHORT_MAX 253u /* the largest size that takes one byte */
#define PACKED_LONG 254u      /* marks a size that takes four more bytes */
/* A block that must grow does so by at least this share of its container, so that it is not moved
 * for each value. Little: copying a few KiB is quick, and most containers are small. */
#define PACKED_GROWTH_SHARE 16

struct packed {
    char *data;        /* the block */
    uint32_t capacity; /* of the block */
    uint32_t start;    /* offset of the first value */
    uint32_t end;      /* offset after the last value */
    uint32_t count;    /* values */
};

/* Bytes that the size of a value takes, on either side of it. */
static inline size_t packed_length_size(size_t size)
{
    return size <= PACKED_SHORT_MAX ? 1 : 1 + sizeof(uint32_t);
}

/* Bytes that a value of that size takes in a run. */
static inline size_t packed_entry_size(size_t size)
{
    return size + 2 * packed_length_size(size);
}

static inline uint32_t packed_used(const struct packed *run)
{
    return run->end - run->start;
}

static inline uint32_t packed_room(const struct packed *run)
{
    return run->capacity - packed_used(run);
}

/* Reads the value at `at`. Returns where the next one begins. */
static inline const char *packed_read(const char *at, struct bytes *value)
{
    uint32_t size = (unsigned char)*at;
    if (size == PACKED_LONG) {
        memcpy(&size, at + 1, sizeof(size));
        *value = (struct bytes){at + 1 + sizeof(size), size};
        return value->data + size + sizeof(size) + 1;
    }
    *value = (struct bytes){at + 1, size};
    return value->data + size + 1;
}

/* Reads the value that ends at `end`. Returns where it begins. */
static inline const char *packed_read_back(const char *end, struct bytes *value)
{
    uint32_t size = (unsigned char)end[-1];
    size_t length_size = 1;
    if (size == PACKED_LONG) {
        length_size += sizeof(size);
        memcpy(&size, end - length_size, sizeof(size));
    }
    *value = (struct bytes){end - length_size - size, size};
    return value->data - length_size;
}

/* Writes a value, which takes packed_entry_size bytes. Returns where the next one goes. */
char *packed_write(char *at, struct bytes value);
/* The same in the longer form, whatever the value's size. */
char *packed_write_long(char *at, struct bytes value);
/* Writes only the sizes around a value. Returns where the caller writes the value itself. */
char *packed_frame(char *at, size_t size);
/* Reads a value at `at` of a run that may be damaged. Returns the bytes that it takes; 0: there is
 * none. */
size_t packed_check(struct bytes run, size_t at, struct bytes *value);

/* Offset of the value with that index; the run's end if `index` is the count. Searches from the
 * nearer side. */
uint32_t packed_seek(const struct packed *run, uint32_t index);

/* Opens a gap of `size` bytes before the value at that offset, or at the end. The run must have
 * that much room. The caller then writes whole values into the gap, and adds to `count`. */
char *packed_open(struct packed *run, uint32_t offset, uint32_t size);
void packed_insert(struct packed *run, uint32_t offset, struct bytes value);
/* Removes `count` values, which must be all that lie between the two offsets. */
void packed_remove(struct packed *run, uint32_t from, uint32_t to, uint32_t count);

#endif
