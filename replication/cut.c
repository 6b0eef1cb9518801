#include "replication/cut.h"

#include <assert.h>

void cuts_advance(struct cuts *cuts, uint64_t count)
{
    assert(count <= CUT_MAX);
    uint64_t now = cuts_now(cuts);
    while (now < count && !atomic_compare_exchange_weak(&cuts->counter, &now, count)) {
    }
}

void cuts_hear(struct cuts *cuts, uint64_t count)
{
    cuts_advance(cuts, count);
}

bool cuts_plan(struct cuts *cuts, uint64_t cut)
{
    /* Store first, then read: a thread that later sees the counter at the cut also sees the
     * plan. */
    atomic_store(&cuts->planned, cut);
    return cuts_now(cuts) < cut;
}

bool cuts_lie_between(const struct cuts *cuts, uint64_t earlier)
{
    const uint64_t now = cuts_now(cuts);
    const uint64_t cut = atomic_load(&cuts->planned);
    return earlier < cut && cut <= now;
}
