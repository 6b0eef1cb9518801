#include "node/requests/commands/shared_change.h"

#include "node/core/node.h"

#include <stdlib.h>

void shared_change_post(struct node *node, struct shared_change *change)
{
    mailbox_post(&node->shared_changes, &change->mail);
    node_wake_control(node);
}

void shared_change_destroy(struct shared_change *change)
{
    buf_deinit(&change->edits);
    buf_deinit(&change->context);
    free(change);
}

bool settings_are_shared(const struct node *node)
{
    return node_may_use(node, FEATURE_SHARED_SETTINGS);
}

bool settings_are_unknown(const struct node *node)
{
    return atomic_load(&node->epoch) == 0 && atomic_load(&node->forwarding) == FORWARD_LATER;
}
