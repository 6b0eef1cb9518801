#include "node/core/rest.h"

#include "node/core/worker.h"

void rest_count_second(struct node *node)
{
    if (!node_rests(node)) {
        atomic_fetch_add(&node->quiet_seconds, 1);
    }
}

void rest_interrupt(struct node *node)
{
    if (atomic_load_explicit(&node->quiet_seconds, memory_order_relaxed) > 0 &&
        atomic_exchange(&node->quiet_seconds, 0) >= REST_AFTER_SECONDS) {
        workers_look_again(node);
        node_wake_control(node);
    }
}
