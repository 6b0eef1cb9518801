/*
 * Parses replies in RESP2 and RESP3 into redisReply. The reader of hiredis is not used: before 1.0
 * it knows no RESP3, and gives up a connection whose reply is nested more than eight deep. Pure;
 * one owner.
 *
 * Memory grows with the bytes that have arrived, never with a size that the peer announces. An
 * array that lies deeper than REPLY_DEPTH_MAX is skipped, and an error reply stands in its place.
 */
#ifndef TORC_CLIENT_RULES_REPLY_READER_H
#define TORC_CLIENT_RULES_REPLY_READER_H

#include "base/attributes.h"
#include "base/buf.h"

#include <hiredis/hiredis.h>

struct open_array;

/* Zeroed = nothing has arrived. */
struct reply_reader {
    struct buf in;           /* the owner appends what arrives */
    redisReply *reply;       /* the reply that is not complete yet; owned */
    struct open_array *open; /* its arrays that lack members, outermost first; owned */
    size_t depth;            /* how many these are */
    size_t capacity;
    uint64_t skip_count; /* values still to come of an array that lies too deep */
};

/* Leaves it zeroed. */
void reply_reader_deinit(struct reply_reader *reader);
/* 0: *out is the next reply, for torc_reply_free, or NULL if it has not arrived completely. After
 * TORC_EPROTOCOL and TORC_ENOMEM only reply_reader_deinit is allowed. */
int reply_reader_next(struct reply_reader *reader, redisReply **out) TORC_MUST_USE;

#endif
