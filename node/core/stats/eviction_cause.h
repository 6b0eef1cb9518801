/* Why keys are evicted. docs/eviction.md explains each cause, and the simulator verifies it. */
#ifndef TORC_NODE_CORE_STATS_EVICTION_CAUSE_H
#define TORC_NODE_CORE_STATS_EVICTION_CAUSE_H

#include <stdint.h>

struct worker_stats;

enum eviction_cause {
    EVICTED_FOR_MEMORY,     /* the keys fill this node, or the primary slots fill their share */
    EVICTED_FOR_REQUEST,    /* a loan does not fit: see core/budget.h */
    EVICTED_FOR_REPLICA,    /* a replica of the slot is full */
    EVICTED_FOR_TENANT,     /* the key's tenant is at its limit */
    EVICTED_FOR_FLASH_FILE, /* the file is full: see space_excess */
    EVICTED_FOR_SLOW_DISK,  /* the memory is full, and the file has room but takes no value now */
    EVICTED_FOR_LOST_VALUE, /* the value cannot be read from flash */
    EVICTION_CAUSES
};

/* As INFO and the metrics spell it. */
const char *eviction_cause_name(enum eviction_cause cause);
/* Counts so many evicted keys. Only the thread that owns `stats`. */
void eviction_cause_count(enum eviction_cause cause, struct worker_stats *stats, uint64_t keys);

#endif
