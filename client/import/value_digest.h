/*
 * Computes a digest of a value from the replies to ordinary read commands. Unlike a dump, the
 * digest does not depend on the server or its encoding. The value is read in pieces, so that a
 * large value neither blocks the server nor takes much memory here; only a JSON document is read
 * whole. A reading has one request in flight; many readings may share a link.
 */
#ifndef TORC_CLIENT_IMPORT_VALUE_DIGEST_H
#define TORC_CLIENT_IMPORT_VALUE_DIGEST_H

#include "client/import/link.h"

struct value_type;

/* `name` is a reply to TYPE. The result is static; NULL if Torc has no such type. */
const struct value_type *value_type_of(struct bytes name);

/* Set the first five fields, and zero the rest. */
struct value_reading {
    struct link *link;
    struct bytes key; /* borrowed */
    const struct value_type *type;
    bool asks_field_expiries; /* the server has HPEXPIRETIME */
    uint64_t horizon_ms;      /* fields that expire before this Unix time do not count */

    /* results */
    uint64_t digest;
    uint64_t field_expiries; /* a digest of the fields' expiries */
    bool expires_soon;       /* all fields expire before the horizon */

    /* Handles the reply to the request in flight; NULL once the reading is complete. */
    void (*step)(struct value_reading *reading, const redisReply *reply);
    uint64_t position; /* an index, or a cursor */
    uint64_t wanted;   /* bytes or elements in the piece that was asked for */
    struct buf kept;   /* field digests or group names that are not processed yet */
};

/* Queues the first request. */
void value_reading_begin(struct value_reading *reading);
static inline bool value_reading_is_pending(const struct value_reading *reading)
{
    return reading->step != NULL;
}
/* Handles the link's next reply, and may queue another request. If the key changes during the
 * reading, the digest is arbitrary. */
int value_reading_continue(struct value_reading *reading) TORC_MUST_USE;
/* The results stay valid. */
void value_reading_deinit(struct value_reading *reading);

#endif
