/*
 * The arguments of the commands that have "FIELDS count field ...". As in Redis 8, options may
 * stand before or behind the fields. Each function returns false after it has replied with an
 * error.
 */
#ifndef TORC_NODE_COMMANDS_HASH_FIELD_OPTIONS_H
#define TORC_NODE_COMMANDS_HASH_FIELD_OPTIONS_H

#include "node/commands/expired_fields.h"

enum field_syntax {
    SYNTAX_HEXPIRE = 1 << 0, /* key time [NX | XX | GT | LT] */
    SYNTAX_HGETEX = 1 << 1,  /* key [EX time ... | PERSIST] */
    SYNTAX_HSETEX = 1 << 2,  /* key [NX | XX] [FNX | FXX] [EX time ... | KEEPTTL]; with values */
};

/* Zero means that an option was not given. */
struct field_options {
    struct field_arguments fields;
    unsigned expiry;            /* enum string_option: a unit of time, PERSIST or KEEPTTL */
    unsigned if_key, if_fields; /* STRING_IF_ABSENT or STRING_IF_PRESENT */
    unsigned if_expiry;         /* enum expire_condition */
    uint64_t expire_at_ms;      /* with a unit of time; it may be 0, which is in the past */
};

/* Adds the options to *out, which the caller has initialised. */
bool field_options_parse(struct call *call, enum field_syntax syntax,
                         struct field_options *out) TORC_MUST_USE;
/* Reads out->expire_at_ms from argument `index`, in the unit out->expiry. */
bool field_time_parse(struct call *call, size_t index, struct field_options *out) TORC_MUST_USE;
/* For commands without options: key FIELDS count field ... */
bool field_arguments_parse(struct call *call, struct field_arguments *out) TORC_MUST_USE;

#endif
