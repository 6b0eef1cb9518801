/*
 * Writes the result of a command on several slots back to its keys, with RESTORE or DEL in a step
 * of the transaction. The step names the original command, so that the slot's primary raises the
 * keyspace event of that command. docs/internals/protocol.md, "Transactions over slots", has the
 * formats.
 */
#ifndef TORC_NODE_TRANSACTIONS_PLAN_WRITE_BACK_H
#define TORC_NODE_TRANSACTIONS_PLAN_WRITE_BACK_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stdint.h>

struct command;
struct node;
struct plan;

struct write_back {
    const struct command *origin; /* the client's command */
    struct bytes key;
    struct bytes dump;    /* empty: the key is deleted */
    int64_t expire_at_ms; /* 0 or less: never */
    bool only_if_missing; /* reply -BUSYKEY if the key exists */
};

/* Adds the write to the round. The key and the dump are borrowed until the round's steps are
 * dropped. 0 or TORC_ENOMEM. */
int write_back_add(struct plan *plan, const struct node *node,
                   const struct write_back *write) TORC_MUST_USE;

#endif
