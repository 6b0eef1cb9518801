/*
 * What the commands that pop share. LMPOP and ZMPOP take these arguments, and so do BLMPOP and
 * BZMPOP after their timeout:
 *
 *      numkeys key [key ...] LEFT|RIGHT [COUNT count]
 *
 * LPOP, RPOP, SPOP, ZPOPMIN and ZPOPMAX take:
 *
 *      key [count]
 */
#ifndef TORC_NODE_COMMANDS_SHARED_POP_OPTIONS_H
#define TORC_NODE_COMMANDS_SHARED_POP_OPTIONS_H

#include "node/commands/call.h"

struct pop_options {
    size_t keys;     /* index of the first key */
    size_t keys_end; /* index after the last key */
    bool other_end;  /* the word `other_end` was given, not `first_end` */
    int64_t limit;   /* at least 1 */
};

/* Parses all arguments from the number of keys on, which is the one before the command's first key.
 * The two words name the ends, in lower case. False after it has replied with an error. */
bool pop_options_parse(struct call *call, const char *first_end, const char *other_end,
                       struct pop_options *out) TORC_MUST_USE;

/* Parses the optional count of the other commands, which may be 0. False after it has replied with
 * an error. */
bool pop_limit_parse(struct call *call, int64_t *limit) TORC_MUST_USE;

/* The key from which a command on several keys pops. */
struct pop_source {
    struct bytes key;
    uint64_t hash;
    struct object *object; /* NULL: none of the keys exists */
};

/* Finds the first key that exists among the arguments `keys` .. keys_end-1. False after it has
 * replied that this key has another type. */
bool pop_source_find(struct call *call, size_t keys, size_t keys_end, enum object_type type,
                     struct pop_source *out) TORC_MUST_USE;

#endif
