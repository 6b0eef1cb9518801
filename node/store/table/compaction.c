#include "node/store/table/compaction.h"

#include "node/store/allocate.h"
#include "node/store/table/full_pages.h"
#include "node/store/table/sparse.h"
#include "node/store/table/table.h"

/* Moving a block is so much work, and one more for each MOVE_BYTES of its size. */
#define MOVE_WORK 3
#define MOVE_BYTES 512
/* Of the objects that one call moves, about. A whole segment of large ones has 14 MiB. */
#define OBJECTS_BYTES_MAX (512 * 1024)

static bool is_in_full_page(const struct compaction *compaction, const void *block)
{
    return compaction->full_pages != NULL && full_pages_contain(compaction->full_pages, block);
}

/* As sparse_blocks, and remembers the pages that are full. */
static uint32_t find_sparse(struct compaction *compaction, void *const *blocks, unsigned count)
{
    compaction_spend(compaction, count);
    const uint32_t sparse = sparse_blocks(blocks, count);
    for (unsigned i = 0; i < count; i++) {
        if ((sparse >> i & 1) != 0) {
            __builtin_prefetch(blocks[i]);
        } else if (compaction->full_pages != NULL) {
            full_pages_add(compaction->full_pages, blocks[i]);
        }
    }
    return sparse;
}

bool compaction_is_sparse(struct compaction *compaction, void *block)
{
    if (block == NULL || is_in_full_page(compaction, block)) {
        compaction_spend(compaction, 1);
        return false;
    }
    return find_sparse(compaction, &block, 1) != 0;
}

void *compaction_move(struct compaction *compaction, void *block)
{
    const size_t size = store_allocated_size(block);
    compaction_spend(compaction, MOVE_WORK + size / MOVE_BYTES);
    void *moved = sparse_move(block);
    if (moved == NULL) {
        return block;
    }
    compaction->moved++;
    compaction->moved_bytes += size;
    return moved;
}

void *compaction_move_if_sparse(struct compaction *compaction, void *block)
{
    return compaction_is_sparse(compaction, block) ? compaction_move(compaction, block) : block;
}

/* ---- tables. A prefetch may look at `directory` and `entries` without the lock. ---- */

static void move_directory(struct compaction *compaction, struct table *table)
{
    struct directory *directory = compaction_move_if_sparse(compaction, table_directory(table));
    directory_relocate(directory);
    atomic_store_explicit(&table->directory, directory, memory_order_relaxed);
}

struct segment *compaction_move_segment(struct compaction *compaction, struct table *table,
                                        uint64_t hash)
{
    struct segment *segment = table_segment(table, hash);
    if (table_directory(table) != NULL) {
        if (segment_first_hash(segment, hash) == 0) {
            move_directory(compaction, table);
        }
        if (compaction_is_sparse(compaction, segment)) {
            segment = compaction_move(compaction, segment);
            directory_place(table_directory(table), segment, hash);
        }
    }
    atomic_store_explicit(&segment->entries,
                          compaction_move_if_sparse(compaction, segment_entries(segment)),
                          memory_order_relaxed);
    return segment;
}

/* Moves the sparse ones of some objects, whose entries are at those places. */
static void move_some(struct compaction *compaction, uint64_t *entries, const size_t *places,
                      void *const *objects, unsigned count)
{
    const uint32_t sparse = find_sparse(compaction, objects, count);
    for (uint32_t left = sparse; left != 0; left &= left - 1) {
        const unsigned i = (unsigned)__builtin_ctz(left);
        uint64_t *entry = &entries[places[i]];
        if (!object_is_shared(objects[i])) {
            *entry = entry_make(entry_tag(*entry), compaction_move(compaction, objects[i]));
        }
    }
}

uint64_t compaction_move_objects(struct compaction *compaction, struct segment *segment,
                                 uint64_t hash)
{
    uint64_t *entries = segment_entries(segment);
    const uint64_t first_tag = segment_tag(segment, hash);
    const size_t bytes_max = compaction->moved_bytes + OBJECTS_BYTES_MAX;
    size_t places[SPARSE_BLOCKS_MAX];
    void *objects[SPARSE_BLOCKS_MAX];
    unsigned count = 0;
    compaction_spend(compaction, segment->count / 8); /* also for those in full pages */
    for (size_t at = 0; at < segment->capacity; at++) {
        const uint64_t tag = entry_tag(entries[at]);
        if (entries[at] == 0 || tag < first_tag ||
            is_in_full_page(compaction, entry_object(entries[at]))) {
            continue;
        }
        /* The next call begins with all objects of this tag, so it must be a later one. */
        if (count == 0 && compaction->moved_bytes >= bytes_max && tag > first_tag) {
            return key_hash(object_key(entry_object(entries[at])));
        }
        places[count] = at;
        objects[count++] = entry_object(entries[at]);
        if (count == SPARSE_BLOCKS_MAX) {
            move_some(compaction, entries, places, objects, count);
            count = 0;
        }
    }
    move_some(compaction, entries, places, objects, count);
    return segment_end_hash(segment, hash);
}
