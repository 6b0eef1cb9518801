#include "node/requests/execute/min_replicas.h"

bool node_lacks_replicas(struct node *node)
{
    if (atomic_load_explicit(&node->config.min_replicas, memory_order_relaxed) == 0) {
        return atomic_load(&node->disk.refuses_writes);
    }
    bool lacks = false;
    for (struct slot *slot = node->slots; slot < node->slots + SLOT_COUNT && !lacks; slot++) {
        if (slot_try_lock(slot)) {
            lacks = slot_leads(slot) && slot_lacks_replicas(node, slot);
            slot_unlock(slot);
        }
    }
    return lacks;
}
