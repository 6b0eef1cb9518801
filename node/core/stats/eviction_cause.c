#include "node/core/stats/eviction_cause.h"

#include "node/core/stats/worker_stats.h"

#include <assert.h>

const char *eviction_cause_name(enum eviction_cause cause)
{
    static const char *const names[EVICTION_CAUSES] = {
        [EVICTED_FOR_MEMORY] = "memory",         [EVICTED_FOR_REQUEST] = "request",
        [EVICTED_FOR_REPLICA] = "replica",       [EVICTED_FOR_TENANT] = "tenant",
        [EVICTED_FOR_FLASH_FILE] = "flash_file", [EVICTED_FOR_SLOW_DISK] = "slow_disk",
        [EVICTED_FOR_LOST_VALUE] = "lost_value",
    };
    assert(cause < EVICTION_CAUSES);
    return names[cause];
}

void eviction_cause_count(enum eviction_cause cause, struct worker_stats *stats, uint64_t keys)
{
    assert(cause < EVICTION_CAUSES);
    stat_add(&stats->evicted, keys);
    stat_add(&stats->evicted_for[cause], keys);
}
