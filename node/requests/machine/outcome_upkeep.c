#include "node/requests/machine/outcome_upkeep.h"

#include "node/core/worker.h"
#include "node/requests/machine/forward.h"
#include "replication/outcome_pool.h"

/* Writes are not sent again after this time. */
#define OUTCOMES_AGE_MS (2 * REQUEST_REPEAT_LIMIT_MS)
/* A busy worker passes all slots in 0.4 s, and no step holds its clients up for long. */
#define TRIM_STEP_SLOTS (SLOT_COUNT / 16)
#define TRIM_STEP_MS 25

static void follow_limit(struct node *node, uint64_t now_ms)
{
    struct outcome_pool *pool = node->outcome_pool;
    switch (outcome_pool_tick(pool, atomic_load(&node->config.memory_bytes_max), now_ms)) {
    case OUTCOME_POOL_SAME: break;
    case OUTCOME_POOL_FILLED:
        log_warning(&node->log, "request IDs have filled their share of --memory: for some minutes "
                                "clients write without them, and cannot retry a write whose reply "
                                "is lost. Raise --memory, or shorten the clients' pipelines");
        break;
    case OUTCOME_POOL_HAS_ROOM: log_info(&node->log, "request IDs are accepted again"); break;
    }
}

static void age_slots(const struct worker *worker)
{
    struct node *node = worker->node;
    for (uint32_t i = worker->index; i < SLOT_COUNT; i += node->worker_count) {
        if (slot_try_lock(&node->slots[i])) {
            copy_age(&node->slots[i].copy);
            slot_unlock(&node->slots[i]);
        }
    }
}

static void trim_next_slots(struct worker *worker)
{
    struct node *node = worker->node;
    const uint32_t first = worker->outcome_upkeep.trim_slot;
    const uint32_t end = first + TRIM_STEP_SLOTS;
    for (uint32_t i = first + worker->index; i < end; i += node->worker_count) {
        if (slot_try_lock(&node->slots[i])) {
            outcomes_trim(&node->slots[i].copy.outcomes);
            slot_unlock(&node->slots[i]);
        }
    }
    worker->outcome_upkeep.trim_slot = end % SLOT_COUNT;
}

void outcome_upkeep_tick(struct worker *worker, uint64_t now_ms)
{
    struct outcome_upkeep *upkeep = &worker->outcome_upkeep;
    if (worker->index == 0) {
        follow_limit(worker->node, now_ms);
    }
    if (upkeep->age_at_ms == 0) {
        upkeep->age_at_ms = now_ms + OUTCOMES_AGE_MS;
    } else if (now_ms >= upkeep->age_at_ms) {
        upkeep->age_at_ms = now_ms + OUTCOMES_AGE_MS;
        age_slots(worker);
    }
    if (now_ms >= upkeep->trim_at_ms && outcome_pool_is_crowded(worker->node->outcome_pool)) {
        upkeep->trim_at_ms = now_ms + TRIM_STEP_MS;
        trim_next_slots(worker);
    }
}
