#include "node/persistence/disk_credit.h"

#include "node/persistence/files/checkpoint.h"
#include "node/persistence/persistence_state.h"

bool disk_credit_is_wanted(const struct node *node)
{
    return disk_is_used(node) &&
           atomic_load_explicit(&node->persistence->credit.is_wanted, memory_order_relaxed);
}

/* A closed log paces too: it may open before the slots arrive, as at a node that joins. */
static int64_t follow_queue(struct node *node, struct refill_credit *credit, uint64_t now_ms)
{
    struct disk *disk = &node->disk;
    spin_lock(&disk->lock);
    const struct queue_look queue = {.now_ms = now_ms,
                                     .size = checkpoint_backlog(disk->log),
                                     .bound = disk_bound(disk),
                                     .done = disk->log->done,
                                     .end = disk->log->end};
    spin_unlock(&disk->lock);
    const int64_t bytes = refill_credit_follow(credit, &queue);
    return atomic_load(&node->persistence->credit.disk_fails) ? REFILL_CREDIT_UNLIMITED : bytes;
}

int64_t disk_credit_now(struct node *node, uint64_t now_ms)
{
    if (!disk_credit_is_wanted(node)) {
        return INT64_MAX;
    }
    struct disk_credit *own = &node->persistence->credit;
    const int64_t bytes = follow_queue(node, &own->credit, now_ms);
    return atomic_load(&own->slots_wait) ? REFILL_CREDIT_UNLIMITED : bytes;
}

bool disk_credit_allows_fetch(struct node *node, uint64_t now_ms)
{
    return !disk_is_used(node) ||
           follow_queue(node, &node->persistence->credit.fetch_credit, now_ms) > 0;
}
