/*
 * What a query asks of one word or one tag: to be equal to a text, to begin with it, and so on. An
 * index looks at those of its terms that begin with pattern_prefix(), and asks pattern_matches()
 * about each term. Pure; any thread.
 */
#ifndef TORC_NODE_INDEX_QUERY_PATTERN_H
#define TORC_NODE_INDEX_QUERY_PATTERN_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stdint.h>

/* Bytes of a wildcard or fuzzy pattern. A match compares each of them with each byte of a term. */
#define PATTERN_SIZE_MAX 128u
#define PATTERN_EDITS_MAX 3u

enum pattern_kind {
    PATTERN_EXACT,
    PATTERN_PREFIX,   /* text* */
    PATTERN_SUFFIX,   /* *text */
    PATTERN_INFIX,    /* *text* */
    PATTERN_WILDCARD, /* w'te?t*': the text still has its ?, * and backslashes */
    PATTERN_FUZZY,    /* %text%: a Levenshtein distance, in characters, of at most `edits` */
};

struct pattern {
    enum pattern_kind kind;
    uint32_t edits;
    struct bytes text;
};

/* Every term that matches begins with these bytes. May be empty. Borrowed from the pattern. */
struct bytes pattern_prefix(const struct pattern *pattern);
bool pattern_matches(const struct pattern *pattern, struct bytes term);
/* What pattern_matches() costs at most, in the steps of base/meter.h. */
uint64_t pattern_steps(const struct pattern *pattern, struct bytes term);

#endif
