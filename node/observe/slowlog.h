/*
 * The latest slow commands of one node, each kept as the RESP array that SLOWLOG GET returns. The
 * id of an entry is the microsecond at which its command ended, so the entries of all nodes have
 * one order. Pure; the caller locks. Zeroed = empty.
 */
#ifndef TORC_NODE_OBSERVE_SLOWLOG_H
#define TORC_NODE_OBSERVE_SLOWLOG_H

#include "node/observe/shown_command.h"
#include "node/resp/reply.h"

#include <stddef.h>
#include <stdint.h>

#define SLOWLOG_BYTES_MAX (8u * 1024 * 1024) /* of all entries, whatever slowlog-max-len says */

struct slowlog_entry;

struct slowlog {
    struct slowlog_entry *newest;
    size_t count;
    size_t bytes;
    uint64_t last_id;
};

struct slow_call {
    const struct shown_command *command;
    uint64_t ended_us; /* wall clock */
    uint64_t time_us;
    const char *address, *name; /* of the client */
};

/* Without memory the entry is dropped. */
void slowlog_add(struct slowlog *log, const struct slow_call *call);
/* Frees the oldest entries beyond `count` and beyond SLOWLOG_BYTES_MAX. */
void slowlog_trim(struct slowlog *log, uint64_t count);
/* Appends the `count` newest entries. */
void slowlog_write(const struct slowlog *log, uint64_t count, struct buf *out);
/* Replies with the `count` newest of the entries that any number of logs have written. */
void slowlog_merge(struct bytes entries, uint64_t count, struct reply_writer *reply);

#endif
