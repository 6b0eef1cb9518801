/*
 * The longest common subsequence of two strings, with one bit for each pair of positions. Source:
 * Crochemore, Iliopoulos, Pinzon, Reid, "A fast and practical bit-vector algorithm for the longest
 * common subsequence problem" (2001). Pure; any thread.
 */
#ifndef TORC_NODE_STORE_ALGORITHMS_SUBSEQUENCE_H
#define TORC_NODE_STORE_ALGORITHMS_SUBSEQUENCE_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdint.h>

struct subsequence {
    struct bytes a, b; /* borrowed; what subsequence_previous has not visited yet */
    uint64_t *rows;    /* bit j of row i is 0 if b[j] lengthens the result for i bytes of a */
    size_t row_words;
    size_t length; /* of the whole subsequence */
};

/* A part of the subsequence that is contiguous in both strings. */
struct subsequence_match {
    size_t a_first, b_first, size;
};

/* The bytes that subsequence_init allocates. Its time is proportional to them. */
uint64_t subsequence_memory(size_t a_size, size_t b_size);
/* 0 or TORC_ENOMEM. */
int subsequence_init(struct subsequence *subsequence, struct bytes a, struct bytes b) TORC_MUST_USE;
void subsequence_deinit(struct subsequence *subsequence);
/* Returns the matches from the last to the first, then false. Among equally long subsequences it
 * chooses the one that Redis returns. */
bool subsequence_previous(struct subsequence *subsequence, struct subsequence_match *match);

#endif
