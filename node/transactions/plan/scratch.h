/*
 * A worker's private keyspace, which belongs to no slot. The worker uses it to execute a command on
 * values fetched from several slots, or on no values at all, to learn the reply for missing keys.
 * The keyspace is empty between uses.
 */
#ifndef TORC_NODE_TRANSACTIONS_PLAN_SCRATCH_H
#define TORC_NODE_TRANSACTIONS_PLAN_SCRATCH_H

#include "base/buf.h"
#include "base/bytes.h"

#include <stddef.h>

struct command;
struct keyspace;
struct transaction_clock;
struct worker;

enum scratch_result {
    SCRATCH_READ, /* the command has changed nothing */
    SCRATCH_WROTE,
    SCRATCH_TAKES_LONG, /* the command was not executed; only with `may_defer` */
};

/* Created at its first use. NULL without memory. */
struct keyspace *scratch_keys(struct worker *worker, unsigned database);
/* Executes the command and appends its reply. A blocking command replies at once, as after a
 * timeout. If `misses` is not NULL, it gets a message (commands/held_messages.h) for each missing
 * key, with the key as the payload. */
enum scratch_result scratch_run(struct worker *worker, struct keyspace *keys,
                                struct transaction_clock *clock, const struct command *command,
                                const struct bytes *argv, size_t argc, int protocol,
                                struct buf *reply, struct buf *misses, bool may_defer);
/* Empties the keyspace, and frees the big values that commands have replaced or deleted there. */
void scratch_clear(struct worker *worker, struct keyspace *keys);
void scratch_destroy(struct worker *worker);

#endif
