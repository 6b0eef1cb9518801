/*
 * What a pinned slot holds, so that an operator can tell why it is pinned: its size, and a hash tag
 * of its keys. Pure; a value.
 */
#ifndef TORC_CLIENT_RING_PIN_CONTENTS_H
#define TORC_CLIENT_RING_PIN_CONTENTS_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stdint.h>

#define PIN_TAG_SIZE_MAX 128 /* a longer tag is not shown */

/* Zeroed = nothing is known. */
struct pin_contents {
    bool has_size;
    uint64_t bytes;  /* of one copy, in memory and on flash */
    size_t tag_size; /* 0 = there is no sample */
    char tag[PIN_TAG_SIZE_MAX];
};

/* Reads the slot's line from its primary's reply to INFO pins. Without such a line, as for a slot
 * that is busy, nothing becomes known. */
void pin_contents_read(struct pin_contents *contents, uint16_t slot, struct bytes info);

/* Without its braces; borrowed from `contents`. */
static inline struct bytes pin_contents_tag(const struct pin_contents *contents)
{
    return (struct bytes){contents->tag, contents->tag_size};
}

#endif
