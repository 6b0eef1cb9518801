/*
 * Several commands on keys of one slot in one request, between nodes and within one. They are
 * executed together: nobody sees a part of them, and the replicas get their effects as one. The
 * keys of all commands stand in front, so that whatever looks for the keys of a request finds them.
 *
 *      name | key count | keys | watch count | key, state ... | size, command | size, command ...
 *
 * docs/internals/protocol.md, "Batches", is normative.
 */
#ifndef TORC_NODE_TRANSACTIONS_BATCH_H
#define TORC_NODE_TRANSACTIONS_BATCH_H

#include "base/attributes.h"
#include "base/buf.h"
#include "node/transactions/watched_keys.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

void key_state_write(struct buf *out, const struct key_state *state);

/* Reads a batch from its arguments. */
struct batch_reader {
    const struct bytes *argv;
    size_t argc;
    size_t at;      /* the next argument */
    size_t watches; /* that are left */
    bool failed;    /* it is malformed */
};
void batch_reader_init(struct batch_reader *reader, const struct bytes *argv, size_t argc);
/* False after the last one. Call it until then, before batch_next. */
bool batch_next_watch(struct batch_reader *reader, struct bytes *key, struct key_state *state);
/* The next command. False after the last one. */
bool batch_next(struct batch_reader *reader, const struct bytes **argv, size_t *argc);

#endif
