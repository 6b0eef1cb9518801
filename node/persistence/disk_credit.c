#include "node/persistence/disk_credit.h"

#include "node/persistence/files/checkpoint.h"
#include "node/persistence/persistence_state.h"

bool disk_credit_is_wanted(const struct node *node)
{
    return disk_is_used(node) &&
           atomic_load_explicit(&node->persistence->credit.is_wanted, memory_order_relaxed);
}

int64_t disk_credit_now(struct node *node, uint64_t now_ms)
{
    if (!disk_credit_is_wanted(node)) {
        return INT64_MAX;
    }
    struct disk_credit *own = &node->persistence->credit;
    struct disk *disk = &node->disk;
    spin_lock(&disk->lock);
    const struct queue_look queue = {.now_ms = now_ms,
                                     .size = checkpoint_backlog(disk->log),
                                     .bound = disk_bound(disk),
                                     .done = disk->log->done,
                                     .end = disk->log->end};
    spin_unlock(&disk->lock);
    const int64_t credit = refill_credit_follow(&own->credit, &queue);
    /* A closed log paces too: it may open before the slots arrive, as at a node that joins. */
    const bool paces = !atomic_load(&own->disk_fails) && !atomic_load(&own->slots_wait);
    return paces ? credit : REFILL_CREDIT_UNLIMITED;
}
