/*
 * Lets a stream send a large value from the store's memory, instead of copying it into its backlog.
 * The value counts in the backlog's size as a copy would. Pure; the stream's owner locks it.
 *
 *      ─► │ ...the operation's head │ ─► │ the value, shared │ ─► │ its tail... │ ─►
 */
#ifndef TORC_REPLICATION_SHARED_VALUE_H
#define TORC_REPLICATION_SHARED_VALUE_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdint.h>

#define OP_MORE_VALUE 1 /* the index in op->more at which an effect has its large value */

struct backlog;
struct op;
struct replication_stream;

/* The bytes stay unchanged until `release` is called, on any thread. */
struct shared_value {
    struct bytes bytes;
    void (*release)(void *owner);
    void *owner;
};

/* Appends the value as a block of its own. It is moved, also on failure. 0 or TORC_ENOMEM. */
int backlog_append_shared(struct backlog *backlog, struct shared_value value) TORC_MUST_USE;
/* As stream_append, for an operation with that value at OP_MORE_VALUE. The value is moved, also on
 * failure. After a failure the stream can only be ended. */
int stream_append_shared(struct replication_stream *stream, const struct op *op,
                         struct shared_value value, uint64_t *position) TORC_MUST_USE;

#endif
