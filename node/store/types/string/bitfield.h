/*
 * Parses bit offsets, and the operations of a BITFIELD request. The command's handler executes the
 * operations; the string type needs to know which bytes they write (see piece_effect). Pure.
 */
#ifndef TORC_NODE_STORE_TYPES_STRING_BITFIELD_H
#define TORC_NODE_STORE_TYPES_STRING_BITFIELD_H

#include "base/attributes.h"
#include "node/store/algorithms/bitmap.h"

#define BIT_OFFSET_ERROR "ERR bit offset is not an integer or out of range"

/* Parses a number of `unit` bits. False if that bit cannot be in any string. */
bool bit_offset_parse(struct bytes text, unsigned unit, uint64_t *out) TORC_MUST_USE;

enum bitfield_verb { BITFIELD_GET, BITFIELD_SET, BITFIELD_INCRBY };
enum bitfield_overflow { OVERFLOW_WRAP, OVERFLOW_SATURATE, OVERFLOW_FAIL };

/* One operation. */
struct bitfield {
    enum bitfield_verb verb;
    enum bitfield_overflow overflow;
    bool is_signed;
    struct bit_range range;
    int64_t operand;
};

struct bitfield_parser {
    const struct bytes *at, *end; /* the arguments after the key that are still to be parsed */
    enum bitfield_overflow overflow;
    const char *error; /* the text of the error reply; NULL = none */
};

/* Parses the next operation. False at the end, or with parser->error. */
bool bitfield_next(struct bitfield_parser *parser, struct bitfield *field);

struct bitfield_summary {
    const char *error;        /* as in the parser */
    size_t count;             /* of operations */
    struct bit_range written; /* covers all bits that are written; its end is 0 if none is */
};
/* Parses a whole request. */
struct bitfield_summary bitfield_summarize(const struct bytes *argv, size_t argc);

#endif
