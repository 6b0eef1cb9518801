/* The arguments of HOTKEYS START, with the limits and errors of Redis 8.6. Pure. */
#ifndef TORC_NODE_HOTKEYS_PROFILE_OPTIONS_H
#define TORC_NODE_HOTKEYS_PROFILE_OPTIONS_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "base/limits.h"

#include <stdint.h>

enum profile_metric {
    PROFILE_CPU, /* nanoseconds in the command's handler */
    PROFILE_NET, /* bytes of request and reply */
    PROFILE_METRICS,
};

struct profile_options {
    bool metrics[PROFILE_METRICS];
    uint32_t key_count;    /* to report for each metric */
    uint32_t duration_s;   /* 0 = until HOTKEYS STOP */
    uint32_t sample_ratio; /* one command in so many enters the sketches */
    bool selects_slots;
    uint8_t slots[SLOT_COUNT / 8]; /* one bit each; all are set unless selects_slots */
};

/* `argv` is what follows START. Returns NULL, or the static text of the error reply. */
const char *profile_options_parse(const struct bytes *argv, size_t argc,
                                  struct profile_options *out) TORC_MUST_USE;

static inline bool profile_has_slot(const struct profile_options *options, unsigned slot)
{
    return (options->slots[slot / 8] & 1u << slot % 8) != 0;
}

#endif
