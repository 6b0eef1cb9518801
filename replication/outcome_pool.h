/*
 * What the outcomes of all slots of a node share: the table of their senders, and their memory,
 * which has a limit. No outcome is dropped for that limit, because its write could then be applied
 * twice. Instead the pool becomes *full*, and primaries refuse the new request IDs of clients.
 * Pure; any thread, except for outcome_pool_tick.
 */
#ifndef TORC_REPLICATION_OUTCOME_POOL_H
#define TORC_REPLICATION_OUTCOME_POOL_H

#include "base/limits.h"
#include "replication/senders.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The limit, in thousandths of --memory. Request IDs are to stay within 5 %. The rest is for those
 * that a full pool still takes: of retries, of other nodes, and of the slots that it copies. */
#define OUTCOME_POOL_PERMILLE 45
/* A pool stays full at least so long. Whenever that state ends, a write that was refused may be
 * overtaken by the next one of its pipeline, and libtorc must then fail it. */
#define OUTCOME_POOL_FULL_MS 120000
#define OUTCOME_POOL_COUNTERS 16

/* Bytes that are not in the pool's total yet. */
struct outcome_counter {
    _Atomic int64_t bytes;
    char padding[CACHE_LINE - sizeof(int64_t)];
};

struct outcome_pool {
    /* There are several, so that workers do not all write to one cache line. */
    struct outcome_counter counters[OUTCOME_POOL_COUNTERS];
    struct senders senders;
    _Atomic int64_t total_bytes;
    _Atomic int64_t limit_bytes; /* 0 = none */
    _Atomic bool is_full;
    uint64_t full_until_ms; /* of outcome_pool_tick; 0 = it has not seen the pool full */
};

struct outcome_pool *outcome_pool_create(void); /* NULL: no memory */
/* All its outcomes are destroyed already. NULL is allowed. */
void outcome_pool_destroy(struct outcome_pool *pool);

/* A block of memory has changed its size; 0 = it does not exist. */
struct block_change {
    size_t from, to;
};
/* Counts that change, as the allocator rounds it. `origin` only chooses the counter. */
void outcome_pool_count(struct outcome_pool *pool, uint64_t origin, struct block_change change);
uint64_t outcome_pool_bytes(const struct outcome_pool *pool);

/* True above three quarters of the limit. All slots should then forget what is settled. */
bool outcome_pool_is_crowded(const struct outcome_pool *pool);
/* A pool becomes full when it passes its limit. It stays so for OUTCOME_POOL_FULL_MS, and then for
 * as long as it is crowded. */
static inline bool outcome_pool_is_full(const struct outcome_pool *pool)
{
    return atomic_load_explicit(&pool->is_full, memory_order_relaxed);
}

enum outcome_pool_news { OUTCOME_POOL_SAME, OUTCOME_POOL_FILLED, OUTCOME_POOL_HAS_ROOM };
/* Follows --memory (0 = no limit), and ends the state of being full. Call it regularly, always on
 * the same thread. Returns what has changed since the last call. */
enum outcome_pool_news outcome_pool_tick(struct outcome_pool *pool, uint64_t memory_bytes,
                                         uint64_t now_ms);

#endif
