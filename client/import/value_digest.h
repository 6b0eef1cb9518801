/*
 * A digest of a value from the replies of commands that read it. Unlike a dump, it does not depend
 * on the server or its encoding. The value is read in pieces, so that a large one neither holds the
 * server up nor takes memory here. A reading has one request under way; many may share a link.
 */
#ifndef TORC_CLIENT_IMPORT_VALUE_DIGEST_H
#define TORC_CLIENT_IMPORT_VALUE_DIGEST_H

#include "client/import/link.h"

struct value_type;

/* Static; of a name as TYPE says it. NULL: Torc has no such type. */
const struct value_type *value_type_of(struct bytes name);

/* Set the first five, and zero the rest. */
struct value_reading {
    struct link *link;
    struct bytes key; /* borrowed */
    const struct value_type *type;
    bool asks_field_expiries; /* the server has HPEXPIRETIME */
    uint64_t horizon_ms;      /* fields that expire before this Unix time do not count */

    /* results */
    uint64_t digest;
    uint64_t field_expiries; /* a digest of them */
    bool fleeting;           /* no field counts, so the key may soon be gone */

    /* Takes the reply to the request that is under way; NULL = there is none. */
    void (*step)(struct value_reading *reading, const redisReply *reply);
    uint64_t position; /* an index, or a cursor */
    uint64_t wanted;   /* bytes or elements in the piece that was asked for */
    struct buf kept;   /* digests of the fields, or names of the groups, that are still to do */
};

/* Queues the first request. */
void value_reading_begin(struct value_reading *reading);
static inline bool value_reading_goes_on(const struct value_reading *reading)
{
    return reading->step != NULL;
}
/* Takes the link's next reply, and may queue another request. A key that is changed meanwhile gets
 * some digest. */
int value_reading_continue(struct value_reading *reading) TORC_MUST_USE;
/* Keeps the results. */
void value_reading_deinit(struct value_reading *reading);

#endif
