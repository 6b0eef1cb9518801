/*
 * Tests one entry against a query, and scores it. Both look only at the entry and at the plan's
 * sets of terms. After a failure, which the plan keeps, the results mean nothing.
 * Internal to node/index/entries. Pure.
 */
#ifndef TORC_NODE_INDEX_ENTRIES_MATCH_H
#define TORC_NODE_INDEX_ENTRIES_MATCH_H

#include "node/index/entries/search_plan.h"

struct candidate {
    const struct entry *entry;
    uint32_t number;
};

bool match_node(struct search_plan *plan, const struct query_node *node,
                struct candidate candidate);
/* The sum of BM25 over the words of a node, which the candidate must match. Finite. */
double match_score(struct search_plan *plan, const struct query_node *node,
                   struct candidate candidate, const struct word_statistics *statistics);

#endif
