#include "bench/torc_bench/timeline.h"

#include "base/error.h"

#include <assert.h>
#include <string.h>

void timeline_deinit(struct timeline *timeline)
{
    buf_deinit(&timeline->tallies);
}

size_t timeline_seconds(const struct timeline *timeline)
{
    return buf_size(&timeline->tallies) / sizeof(struct tally);
}

struct tally timeline_at(const struct timeline *timeline, size_t second)
{
    assert(second < timeline_seconds(timeline));
    struct tally tally;
    memcpy(&tally, buf_head(&timeline->tallies) + second * sizeof(tally), sizeof(tally));
    return tally;
}

static struct tally sum(struct tally a, struct tally b)
{
    return (struct tally){.sent = a.sent + b.sent, .in_time = a.in_time + b.in_time};
}

int timeline_add(struct timeline *timeline, size_t second, struct tally tally)
{
    while (timeline_seconds(timeline) <= second) {
        buf_append(&timeline->tallies, &(struct tally){0}, sizeof(tally));
        if (timeline->tallies.failed) {
            return TORC_ENOMEM;
        }
    }
    tally = sum(tally, timeline_at(timeline, second));
    memcpy(buf_head(&timeline->tallies) + second * sizeof(tally), &tally, sizeof(tally));
    return TORC_OK;
}

int timeline_merge(struct timeline *into, const struct timeline *from)
{
    int result = TORC_OK;
    for (size_t second = 0; second < timeline_seconds(from) && result == TORC_OK; second++) {
        result = timeline_add(into, second, timeline_at(from, second));
    }
    return result;
}

struct tally timeline_total(const struct timeline *timeline)
{
    struct tally total = {0};
    for (size_t second = 0; second < timeline_seconds(timeline); second++) {
        total = sum(total, timeline_at(timeline, second));
    }
    return total;
}
