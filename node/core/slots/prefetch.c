#include "node/core/slots/prefetch.h"

#include "node/core/slots/counted_keys.h"
#include "node/resp/request_parser.h"
#include "node/store/keys/databases.h"
#include "node/store/keys/key_view.h"

#define WALK_SLOTS 12  /* at a time: a CPU drops prefetches if too many are under way */
#define WALK_OBJECTS 4 /* of each slot; a table's scan prefetches the later ones itself */

#define KEY_SIZE_MAX 512 /* a longer first argument is more likely the text of a script */

void prefetch_add_command(struct prefetch *batch, const struct node *node, uint16_t slot,
                          struct bytes command, bool has_id)
{
    struct bytes argv[2];
    if (slot < SLOT_COUNT && request_peek(command, argv, 2) >= 2 && argv[1].size <= KEY_SIZE_MAX) {
        prefetch_add(batch, node, slot, key_hash(argv[1]));
        batch->has_id[batch->count - 1] = has_id;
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
    /* Taking a lock waits for the page walks of earlier prefetches. So the addresses are collected
     * first, and their walks overlap. */
    uintptr_t blocks[4 * CONNECTION_BATCH_MAX];
    size_t count = 0;
    for (size_t i = 0; i < batch->count; i++) {
        struct slot *slot = &node->slots[batch->slots[i]];
        if (slot_try_lock(slot)) {
            blocks[count] = (uintptr_t)keyspace_likely_object(slot_keys(slot), batch->hashes[i]);
            if (blocks[count] == 0) {
                blocks[count] = (uintptr_t)store_ghost_address(node->store, batch->hashes[i]);
            }
            count += blocks[count] != 0;
            blocks[count] = (uintptr_t)slot->copy.members;
            count += slot->copy.member_count > 0;
            if (batch->has_id[i] && slot->copy.outcomes != NULL) {
                blocks[count++] = (uintptr_t)slot->copy.outcomes;
                blocks[count++] =
                    (uintptr_t)slot->copy.outcomes + OUTCOMES_USUAL_BYTES - CACHE_LINE - 1;
            }
            slot_unlock_stamped(slot);
        }
    }
    for (size_t i = 0; i < count; i++) {
        __builtin_prefetch((const void *)blocks[i]);
    }
    for (size_t i = 0; i < count; i++) {
        __builtin_prefetch((const void *)(blocks[i] + CACHE_LINE));
    }
}

uint32_t prefetch_walk(const struct node *node, const struct counted_word *counted,
                       size_t key_count)
{
    const uint32_t first = 64 * counted->word;
    struct slot *slots[WALK_SLOTS];
    size_t count = 0;
    uint64_t left = counted->filled;
    for (size_t keys = 0; left != 0 && keys < key_count && count < WALK_SLOTS; left &= left - 1) {
        const unsigned bit = (unsigned)__builtin_ctzll(left);
        keys += counted_word_keys(node, counted, UINT64_C(1) << bit);
        slots[count++] = &node->slots[first + bit];
        prefetch_slot(node, (uint16_t)(first + bit));
    }
    for (size_t i = 0; i < count; i++) {
        const struct keyspace *keys = keyspace_find_in(slot_keys(slots[i]), counted->database);
        if (keys != NULL) {
            keyspace_prefetch(keys, 0);
        }
    }
    const void *objects[WALK_SLOTS * WALK_OBJECTS];
    size_t object_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (slot_try_lock(slots[i])) {
            struct keyspace *keys = keyspace_find_in(slot_keys(slots[i]), counted->database);
            if (keys != NULL) {
                object_count += keyspace_first_objects(keys, objects + object_count, WALK_OBJECTS);
            }
            slot_unlock_stamped(slots[i]);
        }
    }
    for (size_t i = 0; i < object_count; i++) {
        __builtin_prefetch(objects[i]);
    }
    return first + (left == 0 ? 64 : (uint32_t)__builtin_ctzll(left));
}
