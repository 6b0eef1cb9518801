/*
 * Finds the pending entries that XREADGROUP CLAIM takes: released entries, and then those that have
 * been idle for long enough. As in Redis, an entry that was deleted from the stream is skipped, and
 * stays pending. Pure.
 */
#ifndef TORC_NODE_STORE_TYPES_STREAM_STREAM_CLAIMABLE_H
#define TORC_NODE_STORE_TYPES_STREAM_STREAM_CLAIMABLE_H

#include "node/store/types/stream/stream.h"
#include "node/store/types/stream/stream_groups.h"

struct claim_terms {
    const struct stream *stream;
    const struct stream_group *group;
    uint64_t now_ms;
    uint64_t idle_ms; /* the least time since an entry's last delivery; at most INT64_MAX */
};

/* Fills an empty buffer with a struct group_pending for each of the first `limit` claimable
 * entries: by their release, then by their last delivery, then by id. False: it gave up after
 * looking at `steps` entries. Lack of memory sets out->failed. */
bool claimable_find(const struct claim_terms *terms, uint64_t limit, uint64_t steps,
                    struct buf *out);
/* Milliseconds until an entry is claimable; 0 = now. At most `horizon_ms`. */
uint64_t claimable_in_ms(const struct claim_terms *terms, uint32_t horizon_ms);

#endif
