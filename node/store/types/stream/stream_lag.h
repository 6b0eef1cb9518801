/*
 * Computes a consumer group's entries-read and lag, as Redis does. Both may be
 * unknown after entries were deleted from the middle of the stream. Pure.
 */
#ifndef TORC_NODE_STORE_TYPES_STREAM_STREAM_LAG_H
#define TORC_NODE_STORE_TYPES_STREAM_STREAM_LAG_H

#include "node/store/types/stream/stream.h"
#include "node/store/types/stream/stream_groups.h"

/* The position that the entry with that id has, or would have, among all entries ever added to the
 * stream. GROUP_READ_UNKNOWN if that cannot be computed. */
int64_t stream_entry_number(const struct stream *stream, struct stream_id id);
/* The stream's entries_added, but at most INT64_MAX, which is the limit of replies and of Redis. */
int64_t stream_entries_added(const struct stream *stream);
/* Limits a group's entries_read to what the stream has ever had. GROUP_READ_UNKNOWN stays.
 * For stored files: 0.8.0 and older servers took any number, so their groups can exceed that. */
int64_t stream_clamp_read(const struct stream *stream, int64_t entries_read);
/* The group has read the entry with that id, which is above its last_id. The entry still exists. */
void group_advance(struct stream_group *group, const struct stream *stream, struct stream_id id);
/* Entries that the group has yet to read. False: that cannot be computed. */
bool group_lag(const struct stream_group *group, const struct stream *stream, uint64_t *lag);

#endif
