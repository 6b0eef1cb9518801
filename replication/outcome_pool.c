#include "replication/outcome_pool.h"

#include <stdlib.h>

#define COUNTER_BYTES_MAX 4096 /* so the total is right within 64 KiB */

struct outcome_pool *outcome_pool_create(void)
{
    return calloc(1, sizeof(struct outcome_pool));
}

void outcome_pool_destroy(struct outcome_pool *pool)
{
    free(pool);
}

/* jemalloc has four sizes between two powers of two, at least 16 bytes apart. */
static int64_t rounded(size_t size)
{
    size_t step = 16;
    while (step * 8 < size) {
        step *= 2;
    }
    return (int64_t)((size + step - 1) & ~(step - 1));
}

static void check_limit(struct outcome_pool *pool, int64_t bytes)
{
    const int64_t limit = atomic_load(&pool->limit_bytes);
    if (limit != 0 && bytes > limit) {
        atomic_store(&pool->is_full, true);
    }
}

void outcome_pool_count(struct outcome_pool *pool, uint64_t origin, struct block_change change)
{
    if (change.from == change.to) {
        return;
    }
    const int64_t growth = rounded(change.to) - rounded(change.from);
    _Atomic int64_t *counter = &pool->counters[origin % OUTCOME_POOL_COUNTERS].bytes;
    if (llabs(atomic_fetch_add(counter, growth) + growth) > COUNTER_BYTES_MAX) {
        const int64_t moved = atomic_exchange(counter, 0);
        /* Between two ticks, a burst of writes could pass the limit by megabytes. */
        check_limit(pool, atomic_fetch_add(&pool->total_bytes, moved) + moved);
    }
}

uint64_t outcome_pool_bytes(const struct outcome_pool *pool)
{
    int64_t bytes = atomic_load(&pool->total_bytes);
    for (size_t i = 0; i < OUTCOME_POOL_COUNTERS; i++) {
        bytes += atomic_load(&pool->counters[i].bytes);
    }
    return bytes > 0 ? (uint64_t)bytes : 0; /* other threads count meanwhile */
}

bool outcome_pool_is_crowded(const struct outcome_pool *pool)
{
    const int64_t limit = atomic_load(&pool->limit_bytes);
    return limit != 0 && atomic_load(&pool->total_bytes) > limit / 4 * 3;
}

enum outcome_pool_news outcome_pool_tick(struct outcome_pool *pool, uint64_t memory_bytes,
                                         uint64_t now_ms)
{
    atomic_store(&pool->limit_bytes, (int64_t)(memory_bytes / 1000 * OUTCOME_POOL_PERMILLE));
    check_limit(pool, atomic_load(&pool->total_bytes));
    if (!outcome_pool_is_full(pool)) {
        return OUTCOME_POOL_SAME;
    }
    if (pool->full_until_ms == 0) {
        pool->full_until_ms = now_ms + OUTCOME_POOL_FULL_MS;
        return OUTCOME_POOL_FILLED;
    }
    if (now_ms < pool->full_until_ms || outcome_pool_is_crowded(pool)) {
        return OUTCOME_POOL_SAME;
    }
    pool->full_until_ms = 0;
    atomic_store(&pool->is_full, false);
    return OUTCOME_POOL_HAS_ROOM;
}
