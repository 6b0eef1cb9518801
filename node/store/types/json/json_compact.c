/* The cursor's position is an offset in the root's body. Offsets run through all nested values, so
 * one number is enough at any depth. */
#include "node/store/types/json/json_compact.h"

#include "node/store/container_cursor.h"
#include "node/store/table/compaction.h"
#include "node/store/types/json/json_large.h"

#define ENTRIES_PER_WORK 8 /* stepping over so many takes as long as looking at a block */

static bool compact_body(struct json_large *large, uint32_t *offset, struct compaction *compaction);

/* Returns where the run is now. */
static struct json_run *compact_run(struct json_large *large, struct json_run *run,
                                    struct compaction *compaction)
{
    run->entries = compaction_move_if_sparse(compaction, run->entries);
    if (!compaction_is_sparse(compaction, run)) {
        return run;
    }
    /* A run's place in the treap depends on its address. */
    struct json_run *previous = json_run_previous(run);
    json_runs_remove(&large->runs, run);
    run = compaction_move(compaction, run);
    json_runs_insert(&large->runs, previous, run);
    if (large->names != NULL) {
        json_names_relocate(large->names, run);
    }
    return run;
}

/* `value` points to a large value, whose body begins at the offset `body` of its parent. *offset is
 * one of the parent too. Returns as compact_body. */
static bool compact_child(uint8_t *value, uint32_t body, uint32_t *offset,
                          struct compaction *compaction)
{
    struct json_large *child = json_packed_large(value);
    uint32_t inner = *offset > body ? *offset - body : 0;
    if (inner == 0) {
        child = compaction_move_if_sparse(compaction, child);
        json_write_pointer(value, child);
    }
    const bool is_left = compact_body(child, &inner, compaction);
    *offset = body + inner;
    return is_left;
}

/* Goes on with the run that has the byte at *offset, and with the large values in that run, until
 * the run or the budget ends. Advances *offset. */
static void compact_entries(struct json_large *large, uint32_t *offset,
                            struct compaction *compaction)
{
    struct json_spot spot = json_large_at_offset(large, *offset);
    struct json_run *run = spot.at == 0 && spot.offset == *offset
                               ? compact_run(large, spot.run, compaction)
                               : spot.run;
    compaction_spend(compaction, 1 + run->own.count / ENTRIES_PER_WORK);
    for (bool goes_on = true; goes_on && spot.at < run->used;) {
        const uint8_t *entry = run->entries + spot.at;
        const uint32_t name_size =
            (uint32_t)(json_entry_value(entry, large->kind == JSON_OBJECT) - entry);
        uint8_t *value = run->entries + spot.at + name_size;
        if (json_packed_large(value) != NULL) {
            if (compact_child(value, spot.offset + name_size + JSON_HEAD_SIZE, offset,
                              compaction)) {
                return;
            }
            goes_on = compaction->budget > 0;
        }
        spot.offset += name_size + json_full_size(value);
        spot.at += name_size + json_packed_size(value);
    }
    *offset = spot.offset;
}

/* Goes on at *offset of the value's body, and advances it. True if the budget has ended before the
 * body. */
static bool compact_body(struct json_large *large, uint32_t *offset, struct compaction *compaction)
{
    if (large->kind == JSON_STRING) {
        large->text = compaction_move_if_sparse(compaction, large->text);
        return false;
    }
    if (*offset == 0) {
        large->names = compaction_move_if_sparse(compaction, large->names);
    }
    while (*offset < large->runs.total.size) {
        compact_entries(large, offset, compaction);
        if (compaction->budget == 0) {
            break;
        }
    }
    return *offset < large->runs.total.size;
}

bool json_compact_next(void *outside, struct container_cursor *cursor,
                       struct compaction *compaction)
{
    uint32_t offset = (uint32_t)cursor->position;
    const bool is_left = compact_body(outside, &offset, compaction);
    cursor->position = offset;
    return is_left;
}
