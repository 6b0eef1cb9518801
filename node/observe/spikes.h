/*
 * The history behind LATENCY, for one kind of event: the worst spike of each second that had any.
 * Pure; the caller locks. Zeroed = none.
 */
#ifndef TORC_NODE_OBSERVE_SPIKES_H
#define TORC_NODE_OBSERVE_SPIKES_H

#include "base/buf.h"
#include "base/bytes.h"

#include <stddef.h>
#include <stdint.h>

#define SPIKES_KEPT 160 /* as in Redis */

enum spike_event {
    SPIKE_COMMAND,
    SPIKE_FAST_COMMAND,
    SPIKE_EXPIRE_CYCLE,
    SPIKE_EVICTION_CYCLE,
    SPIKE_DEFRAG_CYCLE,
    SPIKE_EVENTS
};

struct spike {
    uint64_t at_s;    /* Unix time */
    uint64_t time_ms; /* at least 1 */
};

struct spikes {
    struct spike kept[SPIKES_KEPT]; /* oldest first */
    size_t count;
    uint64_t worst_ms; /* includes spikes that are no longer kept */
};

/* As Valkey names the event. */
const char *spike_event_name(enum spike_event event);
/* SPIKE_EVENTS if there is none of that name. */
enum spike_event spike_event_find(struct bytes name);

void spikes_add(struct spikes *spikes, struct spike spike);
/* Appends a line with a bar for each spike. */
void spikes_draw(const struct spikes *spikes, uint64_t now_s, struct buf *out);

#endif
