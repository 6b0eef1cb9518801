/*
 * The values of --values: real ones, for servers to which the content matters. In the file each
 * follows its size, in 4 bytes, little-endian. Loaded once, then shared read-only by all threads.
 */
#ifndef TORC_BENCH_VALUES_H
#define TORC_BENCH_VALUES_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"

#include <stddef.h>
#include <stdint.h>

#define VALUES_ERROR_SIZE 512

/* Zeroed = none. */
struct values {
    struct buf file;
    struct buf list; /* a struct bytes for each value */
    size_t count;
    size_t average_size;
};

/* 0, or an error with a sentence in `error`. */
int values_load(struct values *values, const char *path,
                char error[VALUES_ERROR_SIZE]) TORC_MUST_USE;
/* Finds the values in values->file. 0; TORC_EINVAL if there is none, or the last one is cut off; or
 * TORC_ENOMEM. */
int values_index(struct values *values) TORC_MUST_USE;
void values_deinit(struct values *values);

/* After the last value, the first one comes again. */
static inline struct bytes values_at(const struct values *values, uint64_t index)
{
    return ((const struct bytes *)buf_head(&values->list))[index % values->count];
}

#endif
