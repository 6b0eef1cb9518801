#include "node/core/key_walk.h"

#include "node/core/node.h"
#include "node/store/keys/databases.h"

static uint64_t scan(struct keyspace *keys, uint64_t place, const struct key_visitor *visitor)
{
    assert((visitor->step_keys == 0) != (visitor->step_bytes == 0));
    if (visitor->step_keys > 0) {
        return keyspace_scan(keys, place, visitor->step_keys, visitor->visit, visitor->context);
    }
    return keyspace_scan_bytes(keys, place, visitor->step_bytes, visitor->visit, visitor->context);
}

struct keyspace *key_walk_step(struct key_walk *walk, struct slot *slot,
                               const struct key_visitor *visitor)
{
    uint64_t place = 0;
    struct keyspace *keys =
        databases_at(walk->in_incoming ? slot->incoming : slot_keys(slot), walk->cursor, &place);
    walk->keys = keys;
    walk->cursor = keys == NULL ? 0 : databases_cursor(keys, scan(keys, place, visitor));
    if (walk->cursor == 0 && visitor->wants_incoming && !walk->in_incoming &&
        databases_memory(slot->incoming) > 0) {
        walk->in_incoming = true;
    } else if (walk->cursor == 0) {
        key_walk_skip_slot(walk);
    }
    return keys;
}

void key_walk_skip_slot(struct key_walk *walk)
{
    *walk = (struct key_walk){.slot = walk->slot + 1};
}

bool key_walk_find_keys(struct key_walk *walk, const struct node *node)
{
    const unsigned slot = node_next_filled(node, walk->slot);
    if (slot != walk->slot) {
        *walk = (struct key_walk){.slot = slot};
    }
    return slot < SLOT_COUNT;
}
