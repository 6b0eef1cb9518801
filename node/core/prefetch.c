#include "node/core/prefetch.h"

#include "node/resp/request.h"

void prefetch_add_command(struct prefetch *batch, const struct node *node, uint16_t slot,
                          struct bytes command)
{
    struct bytes argv[2];
    if (slot < SLOT_COUNT && request_peek(command, argv, 2) >= 2) {
        prefetch_add(batch, node, slot, key_hash(argv[1]));
    }
}

void prefetch_finish(const struct prefetch *batch, const struct node *node)
{
    if (batch->count < 2) {
        return; /* there is nothing to overlap */
    }
    for (size_t i = 0; i < batch->count; i++) {
        keyspace_prefetch(slot_keys(&node->slots[batch->slots[i]]), batch->hashes[i]);
    }
    for (size_t i = 0; i < batch->count; i++) {
        struct slot *slot = &node->slots[batch->slots[i]];
        if (slot_try_lock(slot)) {
            keyspace_prefetch_object(slot_keys(slot), batch->hashes[i]);
            if (slot->copy.member_count > 0) {
                __builtin_prefetch(&slot->copy.members->position);
                __builtin_prefetch(&slot->copy.members->stage);
            }
            slot_unlock(slot);
        }
    }
}
