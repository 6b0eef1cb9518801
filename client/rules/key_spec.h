/*
 * A key specification tells which arguments of a command are keys. Torc, Valkey and Redis 7 list
 * them in their reply to COMMAND. Pure.
 */
#ifndef TORC_CLIENT_RULES_KEY_SPEC_H
#define TORC_CLIENT_RULES_KEY_SPEC_H

#include "base/bytes.h"

#include <hiredis/hiredis.h>
#include <stdbool.h>
#include <stdint.h>

#define KEYWORD_SIZE_MAX 15 /* the longest today is STOREDIST */

struct key_spec {
    /* The keys begin at argument `start`, or behind the first `keyword` from there on. */
    int32_t start;
    char keyword[KEYWORD_SIZE_MAX + 1]; /* lower case; empty = none */

    /* The indexes below count from that beginning. */
    bool is_counted;  /* an argument has the number of keys, as in EVAL */
    int32_t count_at; /* if counted: that argument */
    int32_t first;    /* if counted: the first key */
    int32_t last;     /* if not counted: the last key; a negative index counts from the end */
    int32_t divisor;  /* 2: only the first half of the remaining arguments are keys, as in XREAD */
    int32_t step;     /* at least 1 */
};

/* The keys are the arguments first, first + step, ... below `end`. */
struct key_range {
    size_t first;
    size_t end;
    size_t step;
};

/* False if the specification does not say where the keys are, or is not understood. */
bool key_spec_read(struct key_spec *out, const redisReply *reply);
/* The range never exceeds the arguments. It is empty if they do not fit the specification. */
struct key_range key_spec_find(const struct key_spec *spec, const struct bytes *argv, size_t argc);

#endif
