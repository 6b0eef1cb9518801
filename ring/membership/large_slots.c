#include "ring/membership/large_slots.h"

#include "base/limits.h"

#include <assert.h>

void large_slots_add(struct large_slots *slots, struct large_slot slot)
{
    assert(slot.slot < SLOT_COUNT);
    if (slots->count < LARGE_SLOTS_MAX) {
        slots->count++;
    } else if (slot.bytes <= slots->items[LARGE_SLOTS_MAX - 1].bytes) {
        return;
    }
    size_t at = slots->count - 1;
    for (; at > 0 && slots->items[at - 1].bytes < slot.bytes; at--) {
        slots->items[at] = slots->items[at - 1];
    }
    slots->items[at] = slot;
}

void large_slots_offer(struct large_slots *slots, struct large_slot slot, uint64_t memory_limit)
{
    if (memory_limit != 0 && slot.bytes > 0 && slot.bytes >= memory_limit / LARGE_SLOT_PART) {
        large_slots_add(slots, slot);
    }
}

const struct large_slot *large_slots_find(const struct large_slots *slots, uint16_t slot)
{
    for (size_t i = 0; i < slots->count; i++) {
        if (slots->items[i].slot == slot) {
            return &slots->items[i];
        }
    }
    return NULL;
}

void large_slots_write(const struct large_slots *slots, struct buf *out)
{
    write_u8(out, (uint8_t)slots->count);
    for (size_t i = 0; i < slots->count; i++) {
        write_u16(out, slots->items[i].slot);
        write_u8(out, slots->items[i].is_kept);
        write_u64(out, slots->items[i].bytes);
    }
}

void large_slots_read(struct reader *reader, struct large_slots *out)
{
    *out = (struct large_slots){0};
    const size_t count = read_u8(reader);
    reader->failed = reader->failed || count > LARGE_SLOTS_MAX;
    while (out->count < count && !reader->failed) {
        const uint16_t slot = read_u16(reader);
        const uint8_t is_kept = read_u8(reader);
        const uint64_t bytes = read_u64(reader);
        reader->failed = reader->failed || slot >= SLOT_COUNT || is_kept > 1 ||
                         large_slots_find(out, slot) != NULL;
        out->items[out->count++] =
            (struct large_slot){.slot = slot, .is_kept = is_kept == 1, .bytes = bytes};
    }
}
