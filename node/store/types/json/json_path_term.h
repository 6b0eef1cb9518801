/*
 * The syntax tree of a path. Only the parser and the evaluator of json_path.h use it. The terms lie
 * in one array, and refer to each other by index. The words are those of RFC 9535: a query is a
 * list of segments, and a segment is a list of selectors. A segment's first selector stands for it.
 *
 *      $.a[0,?@.b>1]      NAME a ─next_segment─► INDEX 0 ─sibling─► FILTER
 *                                                                     │ child
 *                                                                  GREATER
 *                                                                     │ child
 *                                                NAME b ◄─child─ CURRENT_QUERY ─sibling─► NUMBER 1
 */
#ifndef TORC_NODE_STORE_TYPES_JSON_JSON_PATH_TERM_H
#define TORC_NODE_STORE_TYPES_JSON_JSON_PATH_TERM_H

#include "node/store/types/json/json_value.h"

#define TERM_NONE UINT16_MAX
#define SLICE_DEFAULT INT64_MIN /* the slice does not give this bound */

enum term_kind {
    /* Selectors. */
    TERM_NAME,
    TERM_INDEX,
    TERM_WILDCARD,
    TERM_SLICE,
    TERM_FILTER, /* its child is a condition */

    /* Conditions. Their operands are the child and the child's siblings. */
    TERM_OR,
    TERM_AND,
    TERM_NOT,
    TERM_EQUAL,
    TERM_NOT_EQUAL,
    TERM_LESS,
    TERM_LESS_OR_EQUAL,
    TERM_GREATER,
    TERM_GREATER_OR_EQUAL,
    TERM_MATCH,
    TERM_SEARCH, /* also Redis's =~ */

    /* Queries, whose child is the first segment. As conditions, they ask whether a value matches.
     */
    TERM_ROOT_QUERY,
    TERM_CURRENT_QUERY,

    /* Functions that give a value. Their child is the argument. */
    TERM_LENGTH,
    TERM_COUNT,
    TERM_VALUE,

    /* Literals. */
    TERM_NULL,
    TERM_FALSE,
    TERM_TRUE,
    TERM_NUMBER,
    TERM_STRING,
};

struct path_term {
    uint8_t kind;  /* enum term_kind */
    bool descends; /* of a segment: it begins with ".." */
    uint16_t next_segment, sibling, child;
    union {
        struct bytes text; /* TERM_NAME and TERM_STRING, without escapes */
        int64_t index;
        struct {
            int64_t start, end, step;
        } slice;
        struct json_number number;
    };
};

#endif
