/*
 * A keyspace of a worker's own, which is in no slot. There it executes commands on values that it
 * has brought together, or on none, to see what a command says then. It is empty between two uses.
 */
#ifndef TORC_NODE_TRANSACTIONS_SCRATCH_H
#define TORC_NODE_TRANSACTIONS_SCRATCH_H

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
    SCRATCH_TAKES_LONG, /* it was not executed; only with `may_defer` */
};

/* Created at its first use. NULL without memory. */
struct keyspace *scratch_keys(struct worker *worker, unsigned database);
/* Appends the reply. A command that would wait for values replies that there are none. `misses` may
 * be NULL; it gets a message (commands/messages.h) for each miss, with the key as its payload. */
enum scratch_result scratch_run(struct worker *worker, struct keyspace *keys,
                                struct transaction_clock *clock, const struct command *command,
                                const struct bytes *argv, size_t argc, int protocol,
                                struct buf *reply, struct buf *misses, bool may_defer);
/* Empties it, and frees the big values that commands have replaced or deleted there. */
void scratch_clear(struct worker *worker, struct keyspace *keys);
void scratch_destroy(struct worker *worker);

#endif
