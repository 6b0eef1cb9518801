/*
 * The list of keys that a request has read, for client-side caching (tracking.h). The arguments of
 * a script or a transaction do not show these keys. So the list travels to the client's worker:
 * from another node, a helper, or a transaction over several slots. The request owns the list.
 */
#ifndef TORC_NODE_REQUESTS_EXECUTE_READ_KEYS_H
#define TORC_NODE_REQUESTS_EXECUTE_READ_KEYS_H

#include "base/attributes.h"
#include "base/buf.h"

#include <stdbool.h>
#include <stddef.h>

struct command;
struct key_log;

/* Zeroed: any key may have been read. */
struct read_keys {
    struct buf list; /* each key in the format of write_bytes32 */
    bool complete;
};

static inline bool read_keys_are_known(const struct read_keys *reads)
{
    return reads->complete && !reads->list.failed;
}

/* True if the command's arguments do not show which keys it reads. */
bool command_hides_reads(const struct command *command);

/* Empties the list. `complete`: all keys that are read from now on will be added. */
void read_keys_reset(struct read_keys *reads, bool complete);
void read_keys_add_command(struct read_keys *reads, const struct command *command,
                           const struct bytes *argv, size_t argc);
/* Replaces the list by the reads of a call. */
void read_keys_set(struct read_keys *reads, const struct key_log *log);
/* Begin with *at = 0. False after the last key, which is borrowed from the list. */
bool read_keys_next(const struct read_keys *reads, size_t *at, struct bytes *key);

/* Appends the list to a reply, as in docs/internals/protocol.md, "Client-side caching". False, and
 * the reply is as it was: the keys are not known, or do not fit into a frame. */
bool read_keys_encode(const struct read_keys *reads, struct buf *reply) TORC_MUST_USE;
/* Takes the list off the end of a reply. 0 or TORC_ECORRUPT. */
int read_keys_decode(struct buf *reply, struct read_keys *out) TORC_MUST_USE;

#endif
