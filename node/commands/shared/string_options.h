/*
 * The options that SET, MSETEX and GETEX share: conditions and expiry times. Accepts exactly the
 * combinations that Redis accepts.
 */
#ifndef TORC_NODE_COMMANDS_SHARED_STRING_OPTIONS_H
#define TORC_NODE_COMMANDS_SHARED_STRING_OPTIONS_H

#include "node/commands/call.h"

enum string_option {
    STRING_IF_ABSENT = 1 << 0,     /* NX */
    STRING_IF_PRESENT = 1 << 1,    /* XX */
    STRING_RETURN_OLD = 1 << 2,    /* GET */
    STRING_KEEP_EXPIRY = 1 << 3,   /* KEEPTTL */
    STRING_REMOVE_EXPIRY = 1 << 4, /* PERSIST */
    STRING_EX = 1 << 5,
    STRING_PX = 1 << 6,
    STRING_EXAT = 1 << 7,
    STRING_PXAT = 1 << 8,
    STRING_IF_EQUAL = 1 << 9,           /* IFEQ, of Valkey 8.1 and Redis 8.4 */
    STRING_IF_UNEQUAL = 1 << 10,        /* IFNE */
    STRING_IF_DIGEST_EQUAL = 1 << 11,   /* IFDEQ */
    STRING_IF_DIGEST_UNEQUAL = 1 << 12, /* IFDNE */
};
#define STRING_COMPARISON                                                                          \
    (STRING_IF_EQUAL | STRING_IF_UNEQUAL | STRING_IF_DIGEST_EQUAL | STRING_IF_DIGEST_UNEQUAL)
#define STRING_CONDITION (STRING_IF_ABSENT | STRING_IF_PRESENT | STRING_COMPARISON)
#define STRING_EXPIRY_RELATIVE (STRING_EX | STRING_PX)
#define STRING_EXPIRY_ABSOLUTE (STRING_EXAT | STRING_PXAT)
#define STRING_EXPIRY (STRING_EXPIRY_RELATIVE | STRING_EXPIRY_ABSOLUTE)

struct string_options {
    unsigned flags;      /* enum string_option */
    size_t expiry_index; /* index of the argument with the time; 0 = none */
    size_t equal_index;  /* the same of the value to compare with */
};

/* The option that the word names; 0 if none. */
unsigned string_option_of(struct bytes word);

/* False if NX or XX among the flags forbids the write. */
static inline bool string_presence_allowed(unsigned flags, bool present)
{
    return (flags & (present ? STRING_IF_ABSENT : STRING_IF_PRESENT)) == 0;
}

/* Parses the arguments from `index` on; `allowed` are the options of this command. False after it
 * has replied with a syntax error. */
bool string_options_parse(struct call *call, size_t index, unsigned allowed,
                          struct string_options *out) TORC_MUST_USE;

/* Reads the time at argument `index`, as `flag` (STRING_EX ...) says, and converts it to Unix
 * milliseconds > 0. False after it has replied with an error: not an integer, not positive, or too
 * far in the future. */
bool string_expiry_parse(struct call *call, size_t index, unsigned flag,
                         uint64_t *out) TORC_MUST_USE;

/* MSETEX count key value ... [NX | XX] [EX time ... | KEEPTTL] */
#define MSETEX_FIRST_KEY 2
struct msetex_options {
    size_t end;            /* index behind the last value */
    unsigned flags;        /* enum string_option */
    uint64_t expire_at_ms; /* 0 = none was given */
};
/* False after it has replied with an error. */
bool msetex_options_parse(struct call *call, struct msetex_options *out) TORC_MUST_USE;

#endif
