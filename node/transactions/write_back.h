/*
 * How a command on keys of several slots writes its result: with RESTORE or DEL, in a step of its
 * transaction. From feature level 2 on, the step names the command, so that the slot's primary
 * raises that command's keyspace event. docs/internals/protocol.md, "Transactions over slots", has
 * the formats.
 */
#ifndef TORC_NODE_TRANSACTIONS_WRITE_BACK_H
#define TORC_NODE_TRANSACTIONS_WRITE_BACK_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stdint.h>

struct command;
struct node;
struct plan;

struct write_back {
    const struct command *origin; /* whose result it is */
    struct bytes key;
    struct bytes dump;    /* empty: the key is deleted */
    int64_t expire_at_ms; /* 0 or less: never */
    bool only_if_missing; /* else the step replies -BUSYKEY */
};

/* Adds one command to the round. The key and the dump are borrowed until the round's steps are
 * forgotten. 0 or TORC_ENOMEM. */
int write_back_add(struct plan *plan, const struct node *node,
                   const struct write_back *write) TORC_MUST_USE;

#endif
