/*
 * Builds a dictionary from sample values, and measures it on samples that it has not seen. Pure.
 *
 * The dictionary's content is simply the first samples. On cached values that compresses as well as
 * Zstandard's own search for frequent pieces, in a tenth of the time and with far less memory.
 */
#ifndef TORC_NODE_STORE_COMPRESSION_TRAINING_H
#define TORC_NODE_STORE_COMPRESSION_TRAINING_H

#include "base/buf.h"
#include "node/store/compression/dictionary.h"

#ifndef DICTIONARY_SIZE /* the simulator has few and short values */
#define DICTIONARY_SIZE (64u * 1024)
#endif

/* Zeroed = empty. */
struct samples {
    struct buf bytes;
    struct buf sizes; /* a size_t for each sample */
};

/* Copies the value, or the beginning of a long one. True: there are enough samples now. */
bool samples_add(struct samples *samples, struct bytes value);
void samples_deinit(struct samples *samples);

/* Sizes are in thousandths of the plain size. */
struct trained {
    struct dictionary *dictionary; /* the caller's; NULL if none could be built */
    unsigned permille;             /* of the samples with that dictionary */
    unsigned former_permille;      /* with the former dictionary */
};

/* Takes about 10 ms. `former` may be NULL. */
struct trained dictionary_train(const struct samples *samples, const struct dictionary *former);

/* True if so much is saved that it is worth expanding the value at each read. */
static inline bool compression_pays(uint64_t plain_size, uint64_t stored_size)
{
    return stored_size <= plain_size - plain_size / 8;
}

#endif
