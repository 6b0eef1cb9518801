/*
 * A batch packs several commands on one slot into a single request, which is how EXEC reaches the
 * slot's primary. The commands are executed atomically, and the replicas get their effects as one
 * operation. All keys are repeated at the front, so that a batch is routed like any other command.
 *
 *      name | key count | keys | watch count | key, state ... | size, command | size, command ...
 *
 * docs/internals/protocol.md, "Batches", is normative.
 */
#ifndef TORC_NODE_TRANSACTIONS_BATCH_BATCH_H
#define TORC_NODE_TRANSACTIONS_BATCH_BATCH_H

#include "base/attributes.h"
#include "base/buf.h"
#include "node/transactions/batch/watched_keys.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define BATCH_KEYS_AT 2   /* the index of the first key */
#define BATCH_HEAD_ARGC 3 /* the name, the key count and the watch count */

/* The torc.batch.* command for commands whose flags together are `flags`. */
const char *batch_name(unsigned flags, bool has_keys);
void key_state_write(struct buf *out, const struct key_state *state);

/* Reads a batch from its arguments. */
struct batch_reader {
    const struct bytes *argv;
    size_t argc;
    size_t at;      /* the next argument */
    size_t watches; /* watched keys not read yet */
    bool failed;    /* the batch is malformed */
};
void batch_reader_init(struct batch_reader *reader, const struct bytes *argv, size_t argc);
/* The number of keys at the front of the batch. Call it before reading anything else. */
size_t batch_key_count(const struct batch_reader *reader);
/* Reads the next watched key; false at the end. Read all watched keys before calling batch_next. */
bool batch_next_watch(struct batch_reader *reader, struct bytes *key, struct key_state *state);
/* The next command. False after the last one. */
bool batch_next(struct batch_reader *reader, const struct bytes **argv, size_t *argc);

#endif
