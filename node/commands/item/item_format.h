/*
 * The arguments and replies of the ITEM commands, into which the memcached port translates its
 * requests. They follow memcached's meta protocol, so that each text and binary command is a
 * special case. Pure; any thread. Source: docs/internals/protocol.md, "Items".
 *
 *      command                        options                     stands for
 *      ITEM.GET key [options]         c w n u d                   get, gets, mg
 *      ITEM.MGET key ...                                          get of many keys
 *      ITEM.MGETS key ...                                         gets of many keys
 *      ITEM.GETEX key options         c w n u d T N R r E         touch, gat, gats; mg with T, N, R
 *      ITEM.SET key value [options]   F T M C I E N d             set, add, cas, append ..., ms
 *      ITEM.DEL key [options]         C I T x F E                 delete, md
 *      ITEM.INCR key [options]        D - N J T C E d             incr, decr, ma
 *
 * The first three are reads. A reply is an error, a null for a key that is absent or is no string,
 * or one bulk string: see struct item_reply. ITEM.MGET and ITEM.MGETS reply with an array of those.
 */
#ifndef TORC_NODE_COMMANDS_ITEM_ITEM_FORMAT_H
#define TORC_NODE_COMMANDS_ITEM_ITEM_FORMAT_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The comment gives each option's letter. Capital letters are those of the meta protocol. */
enum item_option {
    ITEM_CLIENT_FLAGS = 1 << 0, /* F */
    ITEM_EXPIRY = 1 << 1,       /* T */
    ITEM_MODE = 1 << 2,         /* M */
    ITEM_COMPARE = 1 << 3,      /* C: with ITEM.INCR, append and prepend, 0 matches every token */
    ITEM_NEW_TOKEN = 1 << 4,    /* E */
    ITEM_VIVIFY = 1 << 5,       /* N: creates an absent key with this expiry, and ignores T then */
    ITEM_RECACHE = 1 << 6,      /* R */
    ITEM_DELTA = 1 << 7,        /* D: 1 if it is not given */
    ITEM_INITIAL = 1 << 8,      /* J */
    ITEM_INVALIDATE = 1 << 9,   /* I */
    ITEM_EMPTY = 1 << 10,       /* x: removes the value, and leaves the item */
    ITEM_DECREMENT = 1 << 11,   /* - */
    ITEM_NEED_TOKEN = 1 << 12,  /* c: gives a plain string a token; without it the token is 0 */
    ITEM_MAY_WIN = 1 << 13,     /* w: the caller may win a stale item. Every mg has it */
    ITEM_NO_VALUE = 1 << 14,    /* n: the reply has no value */
    ITEM_NO_ACCESS = 1 << 15,   /* u: eviction does not count the access */
    ITEM_DETAILS = 1 << 16,     /* d: the reply has struct item_details. Only a primary answers */
    ITEM_TOUCH_FIRST = 1 << 17, /* r: R looks at the expiry that T has set */
};

enum item_mode { ITEM_SET, ITEM_ADD, ITEM_REPLACE, ITEM_APPEND, ITEM_PREPEND };

#define ITEM_RELATIVE_TIME_MAX_S (30 * 24 * 3600) /* a larger time is a Unix time */

/* A field counts only if its option is given. Times are memcached's: 0 is never, a negative time
 * has passed, up to 30 days are seconds from now, and more is a Unix time. */
struct item_options {
    unsigned given; /* enum item_option */
    enum item_mode mode;
    uint32_t client_flags;
    int64_t expiry, vivify, recache;
    uint64_t compare, new_token, delta, initial;
};

/* Options travel as one argument of text, such as "F16 T300 C9182". */
#define ITEM_OPTIONS_SIZE_MAX 256
size_t item_options_format(const struct item_options *options, char out[ITEM_OPTIONS_SIZE_MAX]);
/* False if the text is malformed, or has an option that is not among `allowed`. */
bool item_options_parse(struct bytes text, unsigned allowed,
                        struct item_options *out) TORC_MUST_USE;

enum item_status {
    ITEM_DONE,
    ITEM_NOT_STORED, /* the mode does not allow it; also for replace and append of an absent key */
    ITEM_EXISTS,     /* the token differs */
    ITEM_NOT_NUMBER, /* of ITEM.INCR */
};

enum item_state {
    ITEM_WON = 1 << 0,          /* W: the caller is to compute the value again */
    ITEM_WON_BY_OTHER = 1 << 1, /* Z */
    ITEM_STALE = 1 << 2,        /* X */
    ITEM_CREATED = 1 << 3,      /* by the option N */
    ITEM_HAS_DETAILS = 1 << 4,
};

#define ITEM_NO_TTL (-1)

struct item_details {
    uint32_t size;        /* of the value, after the command */
    uint32_t idle_s;      /* before the command; 0 if the eviction policy does not record it */
    int64_t ttl_before_s; /* seconds that were left before the command, or ITEM_NO_TTL */
    int64_t ttl_s;
};

/* Only `status` counts unless it is ITEM_DONE. ITEM.INCR's value is the new number, as text.
 * ITEM.SET and ITEM.DEL reply with no value. */
struct item_reply {
    enum item_status status;
    unsigned state; /* enum item_state */
    uint32_t client_flags;
    uint64_t token;
    struct item_details details; /* with ITEM_HAS_DETAILS; otherwise zero */
    struct bytes value;          /* borrowed */
};

#define ITEM_REPLY_HEAD_SIZE_MAX 38
/* Writes what precedes the value in the bulk string, and returns its size. */
size_t item_reply_encode_head(const struct item_reply *reply, char out[ITEM_REPLY_HEAD_SIZE_MAX]);
/* Reads the content of the bulk string. False if it is malformed. */
bool item_reply_decode(struct bytes bulk, struct item_reply *out) TORC_MUST_USE;

#endif
