/*
 * The id of an entry in a stream: the time in milliseconds at which it was added, and a sequence
 * number for those of the same millisecond. Ids only grow. As text "1700000000000-0", which
 * commands/ reads and writes. Pure.
 */
#ifndef TORC_NODE_STORE_TYPES_STREAM_STREAM_ID_H
#define TORC_NODE_STORE_TYPES_STREAM_STREAM_ID_H

#include "base/codec.h"

#include <stdbool.h>
#include <stdint.h>

struct stream_id {
    uint64_t ms;
    uint64_t seq;
};

#define STREAM_ID_MIN ((struct stream_id){0, 0}) /* no entry has it */
#define STREAM_ID_MAX ((struct stream_id){UINT64_MAX, UINT64_MAX})

/* Below, equal to or above 0, as memcmp. */
static inline int stream_id_compare(struct stream_id a, struct stream_id b)
{
    if (a.ms != b.ms) {
        return a.ms < b.ms ? -1 : 1;
    }
    return a.seq == b.seq ? 0 : a.seq < b.seq ? -1 : 1;
}

static inline bool stream_id_is_zero(struct stream_id id)
{
    return id.ms == 0 && id.seq == 0;
}

/* The next id, or the one before. False, and unchanged, if there is none. */
static inline bool stream_id_next(struct stream_id *id)
{
    if (id->seq == UINT64_MAX && id->ms == UINT64_MAX) {
        return false;
    }
    id->seq++;
    id->ms += id->seq == 0 ? 1 : 0;
    return true;
}

static inline bool stream_id_previous(struct stream_id *id)
{
    if (stream_id_is_zero(*id)) {
        return false;
    }
    id->ms -= id->seq == 0 ? 1 : 0;
    id->seq--;
    return true;
}

/* As dumps and effects have an id. */
static inline void stream_id_write(struct buf *out, struct stream_id id)
{
    write_u64(out, id.ms);
    write_u64(out, id.seq);
}

static inline struct stream_id stream_id_read(struct reader *in)
{
    const uint64_t ms = read_u64(in);
    return (struct stream_id){.ms = ms, .seq = read_u64(in)};
}

#endif
