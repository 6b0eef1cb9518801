/*
 * The log behind SLOWLOG and COMMANDLOG: the latest slow commands, large requests or large replies
 * of one node. Each entry is kept as the RESP array that COMMANDLOG GET returns. Its id is the
 * microsecond at which it was made, so the entries of all nodes can be merged in order. Pure; the
 * caller locks. Zeroed = empty.
 */
#ifndef TORC_NODE_OBSERVE_COMMAND_LOG_H
#define TORC_NODE_OBSERVE_COMMAND_LOG_H

#include "node/resp/reply.h"

#include <stddef.h>
#include <stdint.h>

#define COMMAND_LOG_BYTES_MAX (8u * 1024 * 1024) /* of all entries, whatever the options say */

struct command_log_entry;

struct command_log {
    struct command_log_entry *newest;
    size_t count;
    size_t bytes;
    uint64_t last_id;
};

struct logged_command {
    struct bytes words;         /* see shown_command_write_array */
    uint64_t at_us;             /* wall clock */
    uint64_t amount;            /* microseconds or bytes */
    const char *address, *name; /* of the client */
};

/* Without memory the entry is dropped. */
void command_log_add(struct command_log *log, const struct logged_command *call);
/* Frees the oldest entries beyond `count` and beyond COMMAND_LOG_BYTES_MAX. */
void command_log_trim(struct command_log *log, uint64_t count);
/* Appends the `count` newest entries. */
void command_log_write(const struct command_log *log, uint64_t count, struct buf *out);
/* Replies with the `count` newest of `entries`, which is the output of command_log_write for any
 * number of logs. */
void command_log_merge(struct bytes entries, uint64_t count, struct reply_writer *reply);

#endif
