#include "node/store/table/compaction.h"

#include "node/store/allocate.h"
#include "node/store/table/full_pages.h"
#include "node/store/table/segment.h"
#include "node/store/table/sparse.h"

void *compaction_move(struct compaction *compaction, void *block)
{
    const size_t before = store_allocated_size(block);
    void *moved = sparse_move(block);
    if (moved == NULL) {
        return block;
    }
    compaction->moved++;
    compaction->delta += (int64_t)store_allocated_size(moved) - (int64_t)before;
    return moved;
}

void *compaction_move_if_sparse(struct compaction *compaction, void *block)
{
    return sparse_blocks(&block, 1) != 0 ? compaction_move(compaction, block) : block;
}

void compaction_move_entries(struct compaction *compaction, struct segment *segment)
{
    void *entries = segment_entries(segment);
    if (entries != NULL) {
        /* A prefetch may look at it without the lock. */
        atomic_store_explicit(&segment->entries, compaction_move_if_sparse(compaction, entries),
                              memory_order_relaxed);
    }
}

/* Moves the sparse ones of some objects, whose entries are at those places. */
static void move_some(struct compaction *compaction, uint64_t *entries, const size_t *places,
                      void *const *objects, unsigned count)
{
    const uint32_t sparse = sparse_blocks(objects, count);
    for (unsigned i = 0; i < count; i++) {
        if ((sparse >> i & 1) != 0) {
            __builtin_prefetch(objects[i]);
        } else if (compaction->full_pages != NULL) {
            full_pages_add(compaction->full_pages, objects[i]);
        }
    }
    for (uint32_t left = sparse; left != 0; left &= left - 1) {
        const unsigned i = (unsigned)__builtin_ctz(left);
        uint64_t *entry = &entries[places[i]];
        if (!object_is_shared(objects[i])) {
            *entry = entry_make(entry_tag(*entry), compaction_move(compaction, objects[i]));
        }
    }
}

void compaction_move_objects(struct compaction *compaction, struct segment *segment)
{
    uint64_t *entries = segment_entries(segment);
    const struct full_pages *full_pages = compaction->full_pages;
    size_t places[SPARSE_BLOCKS_MAX];
    void *objects[SPARSE_BLOCKS_MAX];
    unsigned count = 0;
    for (size_t at = 0; at < segment->capacity; at++) {
        if (entries[at] == 0 ||
            (full_pages != NULL && full_pages_contain(full_pages, entry_object(entries[at])))) {
            continue;
        }
        places[count] = at;
        objects[count++] = entry_object(entries[at]);
        if (count == SPARSE_BLOCKS_MAX) {
            move_some(compaction, entries, places, objects, count);
            count = 0;
        }
    }
    move_some(compaction, entries, places, objects, count);
}
