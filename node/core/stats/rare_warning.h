/* Rate limit for a warning that any thread may log, so that it cannot fill the log. */
#ifndef TORC_NODE_CORE_STATS_RARE_WARNING_H
#define TORC_NODE_CORE_STATS_RARE_WARNING_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* True for one caller in each `pause_ms`. *due_ms begins as 0, and uses the clock of `now_ms`. */
static inline bool rare_warning_is_due(_Atomic uint64_t *due_ms, uint64_t now_ms, uint64_t pause_ms)
{
    uint64_t seen_ms = atomic_load_explicit(due_ms, memory_order_relaxed);
    return now_ms >= seen_ms && atomic_compare_exchange_strong(due_ms, &seen_ms, now_ms + pause_ms);
}

#endif
