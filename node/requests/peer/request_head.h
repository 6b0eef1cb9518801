/* Reads the fields of a peer's request that forward.c writes before the command. Pure. */
#ifndef TORC_NODE_REQUESTS_PEER_REQUEST_HEAD_H
#define TORC_NODE_REQUESTS_PEER_REQUEST_HEAD_H

#include "base/error.h"
#include "node/bus/bus_frame.h"
#include "replication/outcomes.h"

/* The fields before the command. The frame's flags say which of them are present. */
struct request_head {
    struct request_id request_id;
    struct wait_terms terms;
    uint64_t writer;
    uint64_t epoch;
    struct key_terms keys;
};

/* Removes the head from the front of the frame's payload. False: it is truncated or invalid. */
static inline bool request_head_take(struct frame *frame, struct request_head *out)
{
    struct bytes *payload = &frame->payload;
    const unsigned flags = frame->flags;
    return ((flags & FRAME_FLAG_NAMED) == 0 ||
            request_id_decode(payload, &out->request_id) == TORC_OK) &&
           ((flags & FRAME_FLAG_WAIT) == 0 || wait_terms_decode(payload, &out->terms) == TORC_OK) &&
           ((flags & FRAME_FLAG_WRITER) == 0 ||
            frame_number_decode(payload, &out->writer) == TORC_OK) &&
           ((flags & FRAME_FLAG_KEYS) == 0 || key_terms_decode(payload, &out->keys) == TORC_OK) &&
           ((flags & FRAME_FLAG_EPOCH) == 0 || frame->slot != FRAME_NO_SLOT ||
            frame_number_decode(payload, &out->epoch) == TORC_OK);
}

#endif
