/*
 * Commands that mean the whole cluster, although a node of Valkey Cluster answers only for itself,
 * and how the replies of all primaries become one. Pure.
 */
#ifndef TORC_CLIENT_RULES_MERGE_H
#define TORC_CLIENT_RULES_MERGE_H

#include "base/attributes.h"

#include <hiredis/hiredis.h>

enum merge {
    MERGE_NONE,   /* one node answers */
    MERGE_ANY,    /* any reply that is not nil */
    MERGE_SUM,    /* of integers */
    MERGE_CONCAT, /* of arrays */
    MERGE_AND,    /* of arrays of 0 and 1, element by element */
};

/* `name` is that of a row in the table of commands. */
enum merge merge_of_command(const char *name);
/* Merges one node's reply into *merged, which is NULL at first. An error reply wins over others.
 * `part` is moved, also on failure. 0 or TORC_ENOMEM. */
int merge_reply(enum merge merge, redisReply **merged, redisReply *part) TORC_MUST_USE;

#endif
