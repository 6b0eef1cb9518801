/*
 * A worker's private keyspace, which belongs to no slot. The worker uses it to execute a command on
 * values fetched from several slots, or on no values at all, to learn the reply for missing keys.
 * The keyspace is empty between uses.
 */
#ifndef TORC_NODE_TRANSACTIONS_PLAN_SCRATCH_H
#define TORC_NODE_TRANSACTIONS_PLAN_SCRATCH_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct command;
struct keyspace;
struct lent_keys;
struct transaction_clock;
struct worker;

enum scratch_result {
    SCRATCH_READ, /* the command has changed nothing */
    SCRATCH_WROTE,
    SCRATCH_TAKES_LONG, /* the command was not executed; only with `may_defer` */
};

/* How commands are executed in the keyspace. All is borrowed. */
struct scratch {
    struct worker *worker;
    struct keyspace *keys; /* from scratch_keys */
    struct transaction_clock *clock;
    int protocol;
    /* Only scratch_run uses the rest, which may be zero. */
    const struct lent_keys *lent;
    /* Gets a message for each missing key, with the key as the payload: see
     * commands/held_messages.h. */
    struct buf *misses;
    bool may_defer;
};

/* Created at its first use. NULL without memory. */
struct keyspace *scratch_keys(struct worker *worker, unsigned database);
/* Executes the command and appends its reply. A blocking command replies at once, as after a
 * timeout. */
enum scratch_result scratch_run(const struct scratch *scratch, const struct command *command,
                                const struct bytes *argv, size_t argc, struct buf *reply);
/* Executes a command of the node's own, which is never deferred and reports no misses. */
void scratch_ask(const struct scratch *scratch, const struct bytes *argv, size_t argc,
                 struct buf *reply);
/* Stores a copy of a value. An expiry of 0 or less is none. False: an error was appended. */
bool scratch_restore(const struct scratch *scratch, struct bytes key, struct bytes dump,
                     int64_t expire_at_ms, struct buf *error) TORC_MUST_USE;
/* The command that serializes a value for another key. */
#define SCRATCH_DUMP_NAME "torc.dump"
/* Empties the keyspace, and frees the big values that commands have replaced or deleted there. */
void scratch_clear(struct worker *worker, struct keyspace *keys);
void scratch_destroy(struct worker *worker);

#endif
