/* Decides whether words stand close enough in a text to be a phrase. Pure; any thread. */
#ifndef TORC_NODE_INDEX_ENTRIES_PHRASE_H
#define TORC_NODE_INDEX_ENTRIES_PHRASE_H

#include "base/meter.h"
#include "node/index/query/query.h"

#include <stddef.h>

/* A position of the text, and the words of the phrase that fit there: bit 0 is the first word. */
struct phrase_place {
    uint32_t position;
    uint64_t words;
};

/* `places` (at least one) are in any order, have each position once, and are sorted in place. Also
 * false if `meter` refuses. */
bool phrase_occurs(const struct query_phrase *phrase, uint32_t word_count,
                   struct phrase_place *places, size_t count, struct meter *meter);

#endif
