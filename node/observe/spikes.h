/*
 * The history behind LATENCY, for one kind of event: the worst spike of each second that had any.
 * Pure; the caller locks. Zeroed = none.
 */
#ifndef TORC_NODE_OBSERVE_SPIKES_H
#define TORC_NODE_OBSERVE_SPIKES_H

#include "base/buf.h"

#include <stddef.h>
#include <stdint.h>

#define SPIKES_KEPT 160 /* as in Redis */

enum spike_event { SPIKE_COMMAND, SPIKE_FAST_COMMAND, SPIKE_EVENTS };

struct spike {
    uint64_t at_s;    /* Unix time */
    uint64_t time_ms; /* at least 1 */
};

struct spikes {
    struct spike kept[SPIKES_KEPT]; /* oldest first */
    size_t count;
    uint64_t worst_ms; /* includes spikes that are no longer kept */
};

void spikes_add(struct spikes *spikes, struct spike spike);
/* Appends a line with a bar for each spike. */
void spikes_draw(const struct spikes *spikes, uint64_t now_s, struct buf *out);

#endif
