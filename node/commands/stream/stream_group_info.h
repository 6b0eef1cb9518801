/*
 * The consumer groups of a stream in XINFO STREAM key FULL.
 */
#ifndef TORC_NODE_COMMANDS_STREAM_STREAM_GROUP_INFO_H
#define TORC_NODE_COMMANDS_STREAM_STREAM_GROUP_INFO_H

#include "node/resp/reply.h"
#include "node/store/types/stream/stream.h"

/* Replies with an array of all groups and their consumers. Each lists at most `limit` pending
 * entries; 0 = all. */
void reply_groups(struct reply_writer *writer, const struct stream *stream, uint64_t limit);
/* How many elements that looks at, for call_defer. */
uint64_t reply_groups_steps(const struct stream *stream, uint64_t limit);

#endif
