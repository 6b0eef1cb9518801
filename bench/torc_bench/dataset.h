/*
 * The keys of a run, each with its value and its time to live. A key is known by an index: in the
 * key space, or of a request in the trace. Nothing is stored for a key. Its value follows from its
 * name, so any thread, and any later run, knows what a read must return. Filled once, then shared
 * read-only by all threads.
 *
 *      letters   |  random, and the same in every run                   |
 *                      |<--- the value of a key --->|
 *                      the hash of the key's name chooses the start and the size
 */
#ifndef TORC_BENCH_DATASET_H
#define TORC_BENCH_DATASET_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "bench/torc_bench/sizes.h"
#include "bench/torc_bench/trace.h"
#include "bench/torc_bench/values.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define DATASET_PREFIX_SIZE_MAX 200 /* of a key; longer ones measure the network */
#define DATASET_KEY_SIZE_MAX (DATASET_PREFIX_SIZE_MAX + TRACE_KEY_SIZE_MAX)

struct ttl_range {
    uint64_t min_s;
    uint64_t max_s; /* 0 = keys do not expire */
};

/* What it points to is borrowed until dataset_deinit. */
struct dataset_options {
    struct bytes prefix;         /* at most DATASET_PREFIX_SIZE_MAX bytes */
    uint64_t key_count;          /* of the key space */
    const struct trace *trace;   /* NULL = the key space */
    struct sizes sizes;          /* unless the trace has sizes */
    const struct values *values; /* NULL = random letters and digits */
    struct ttl_range ttl;
    bool verifies; /* keys need different values, even if all have one size */
    uint64_t seed; /* of the value, if all keys share one */
};

struct dataset {
    struct dataset_options options;
    unsigned digits;     /* of every index of the key space */
    bool has_own_values; /* false: a request may have one value for all keys */
    char *letters;       /* owned; NULL with options.values */
    uint64_t mean_size;  /* of the values */
};

/* 0 or TORC_ENOMEM. */
int dataset_init(struct dataset *dataset, const struct dataset_options *options) TORC_MUST_USE;
void dataset_deinit(struct dataset *dataset);

/* Writes the key's name into `out`, and returns it. */
struct bytes dataset_key(const struct dataset *dataset, uint64_t index,
                         char out[DATASET_KEY_SIZE_MAX]);
/* Borrowed until dataset_deinit. */
struct bytes dataset_value(const struct dataset *dataset, uint64_t index);
/* The value without its first `size` bytes; empty if it is shorter. */
struct bytes dataset_value_after(const struct dataset *dataset, uint64_t index, size_t size);
/* 0 = the key does not expire. */
uint64_t dataset_ttl_s(const struct dataset *dataset, uint64_t index);

/* Writes what follows the prefix in a key of the key space: the index, padded with zeros. */
static inline void dataset_put_digits(const struct dataset *dataset, uint64_t index, char *out)
{
    for (char *at = out + dataset->digits; at > out; index /= 10) {
        *--at = (char)('0' + index % 10);
    }
}

#endif
