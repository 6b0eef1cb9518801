/*
 * What a pinned slot holds, so that an operator can tell why it is pinned: its size, and a hash tag
 * of its keys. Pure; a value.
 */
#ifndef TORC_CLIENT_RING_PIN_CONTENTS_H
#define TORC_CLIENT_RING_PIN_CONTENTS_H

#include "base/bytes.h"

#include <hiredis/hiredis.h>
#include <stdbool.h>
#include <stdint.h>

#define PIN_SAMPLE_KEYS 16   /* enough to outvote the few other keys of a slot with a large tag */
#define PIN_TAG_SIZE_MAX 128 /* a longer tag is not shown */

/* Zeroed = nothing is known. */
struct pin_contents {
    bool has_size;
    uint64_t bytes;  /* of one copy, in memory and on flash */
    size_t tag_size; /* 0 = there is no sample */
    char tag[PIN_TAG_SIZE_MAX];
};

/* Reads the reply to CLUSTER SLOT-STATS for this slot alone. After an error, or if the slot is
 * busy, the size stays unknown. */
void pin_contents_read_size(struct pin_contents *contents, const redisReply *reply);
/* Takes the most frequent hash tag from the reply to CLUSTER GETKEYSINSLOT, if a key has one. */
void pin_contents_read_keys(struct pin_contents *contents, const redisReply *reply);

/* Without its braces; borrowed from `contents`. */
static inline struct bytes pin_contents_tag(const struct pin_contents *contents)
{
    return (struct bytes){contents->tag, contents->tag_size};
}

#endif
