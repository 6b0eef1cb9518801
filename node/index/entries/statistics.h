/*
 * Ranking by text: the counts that BM25 needs, and its formula. Each node counts in the slots that
 * it answers for. All nodes then score with the sum, so that a key's score does not depend on its
 * node. Pure.
 */
#ifndef TORC_NODE_INDEX_ENTRIES_STATISTICS_H
#define TORC_NODE_INDEX_ENTRIES_STATISTICS_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"

#include <stddef.h>
#include <stdint.h>

/* Zeroed = nothing has been counted yet. */
struct word_statistics {
    uint64_t documents;
    uint64_t length;    /* words in all documents; an integer, so that sums are exact */
    size_t word_count;  /* words of the query that add to scores */
    uint64_t *matching; /* for each of those words, the documents that it matches */
};

void word_statistics_deinit(struct word_statistics *statistics);
void word_statistics_encode(const struct word_statistics *statistics, struct buf *out);
/* Adds encoded statistics of the same query to `sum`. Adding to a zeroed struct decodes them.
 * 0, TORC_ECORRUPT or TORC_ENOMEM. */
int word_statistics_add(struct word_statistics *sum, struct bytes encoded) TORC_MUST_USE;

/* The inverse document frequency of the query's word at that position. */
double word_rarity(const struct word_statistics *statistics, size_t word);
/* BM25's factor for a word that occurs so often in a document of so many words. */
double word_saturation(const struct word_statistics *statistics, double frequency, uint32_t length);

#endif
