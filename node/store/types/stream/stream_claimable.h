/*
 * Finds the pending entries that XREADGROUP CLAIM takes: released entries, and then those that have
 * been idle for long enough. It also lists the pending entries that it meets and that were deleted
 * from the stream, so that the command can drop them. Pure.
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

#define CLAIM_DELETED_MAX 100 /* as in Redis; it bounds the work and the effect of one search */

/* Zeroed = nothing. Lack of memory sets claimable.failed. */
struct claim_findings {
    /* A struct group_pending for each entry: by release, then by last delivery, then by id. */
    struct buf claimable;
    /* Deleted entries that would be claimable, or that precede all other pending entries. */
    struct stream_id deleted[CLAIM_DELETED_MAX];
    size_t deleted_count;
};

/* Finds the first `limit` claimable entries, and at most as many deleted ones. False: it gave up
 * after looking at `steps` entries. The caller frees out->claimable. */
bool claimable_find(const struct claim_terms *terms, uint64_t limit, uint64_t steps,
                    struct claim_findings *out);
/* Milliseconds until an entry is claimable; 0 = now. At most `horizon_ms`. */
uint64_t claimable_in_ms(const struct claim_terms *terms, uint32_t horizon_ms);

#endif
