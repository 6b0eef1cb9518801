#include "node/observe/spikes.h"

#include <assert.h>
#include <string.h>

static const char *const names[SPIKE_EVENTS] = {
    [SPIKE_COMMAND] = "command",
    [SPIKE_FAST_COMMAND] = "fast-command",
    [SPIKE_EXPIRE_CYCLE] = "expire-cycle",
    [SPIKE_EVICTION_CYCLE] = "eviction-cycle",
    [SPIKE_DEFRAG_CYCLE] = "active-defrag-cycle",
};

const char *spike_event_name(enum spike_event event)
{
    assert(event < SPIKE_EVENTS);
    return names[event];
}

enum spike_event spike_event_find(struct bytes name)
{
    enum spike_event event = 0;
    while (event < SPIKE_EVENTS && !bytes_equal(name, bytes_of(names[event]))) {
        event++;
    }
    return event;
}

void spikes_add(struct spikes *spikes, struct spike spike)
{
    assert(spike.time_ms > 0);
    spikes->worst_ms = spike.time_ms > spikes->worst_ms ? spike.time_ms : spikes->worst_ms;
    struct spike *last = spikes->count == 0 ? NULL : &spikes->kept[spikes->count - 1];
    if (last != NULL && last->at_s == spike.at_s) {
        last->time_ms = spike.time_ms > last->time_ms ? spike.time_ms : last->time_ms;
        return;
    }
    if (spikes->count == SPIKES_KEPT) {
        spikes->count--;
        memmove(spikes->kept, spikes->kept + 1, spikes->count * sizeof(spike));
    }
    spikes->kept[spikes->count++] = spike;
}

void spikes_draw(const struct spikes *spikes, uint64_t now_s, struct buf *out)
{
    static const char bar[] = "##################################################";
    for (size_t i = 0; i < spikes->count; i++) {
        const struct spike spike = spikes->kept[i];
        const uint64_t age_s = now_s > spike.at_s ? now_s - spike.at_s : 0;
        const int width = 1 + (int)(spike.time_ms * (strlen(bar) - 1) / spikes->worst_ms);
        buf_append_format(out, "%7llu s ago %7llu ms %.*s\n", (unsigned long long)age_s,
                          (unsigned long long)spike.time_ms, width, bar);
    }
}
