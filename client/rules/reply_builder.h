/*
 * Builds a redisReply from what the reader of hiredis parses. The builder of hiredis is not used
 * for two reasons: hiredis 0.14 aborts in places when there is no memory, and it allocates an array
 * as long as the peer announces, before its members arrive. Pure; one owner.
 *
 * The reader of hiredis 0.14 fails at the ninth nested array, and the connection would be lost. So
 * a new reader takes over at the eighth. It takes the remaining members for whole replies, and the
 * builder puts them in their places.
 *
 * An array that lies deeper than REPLY_DEPTH_MAX is skipped, and an error stands in its place.
 */
#ifndef TORC_CLIENT_RULES_REPLY_BUILDER_H
#define TORC_CLIENT_RULES_REPLY_BUILDER_H

#include "base/attributes.h"

#include <hiredis/hiredis.h>
#include <stdint.h>

struct open_array;

struct reply_builder {
    redisReader *reader;     /* for redisReaderFeed; owned. reply_builder_next may replace it */
    redisReader *successor;  /* of a reader that is being stopped; owned */
    redisReply *reply;       /* the reply that is not complete yet; owned */
    struct open_array *open; /* its arrays that lack members, outermost first; owned */
    size_t depth;            /* how many these are */
    size_t capacity;
    uint64_t skip_count; /* values still to come of an array that lies too deep */
};

/* NULL without memory. */
struct reply_builder *reply_builder_create(void);
void reply_builder_destroy(struct reply_builder *builder); /* NULL is allowed */
/* 0: *out is the next reply, for torc_reply_free, or NULL if it has not arrived completely.
 * TORC_EPROTOCOL and TORC_ENOMEM are final; reader->errstr then has the reason. */
int reply_builder_next(struct reply_builder *builder, redisReply **out) TORC_MUST_USE;

#endif
