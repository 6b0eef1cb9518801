#include "node/core/slot_roles.h"

static void put_bit(_Atomic uint64_t *bitmap, unsigned slot, bool is_set)
{
    const uint64_t bit = UINT64_C(1) << slot % 64;
    if (((atomic_load(&bitmap[slot / 64]) & bit) != 0) != is_set) {
        atomic_fetch_xor(&bitmap[slot / 64], bit);
    }
}

void slot_roles_note(struct slot_roles *roles, const struct slot *slot)
{
    put_bit(roles->steady, slot->copy.index, slot_leads(slot) && !slot->copy.acting);
    put_bit(roles->primary, slot->copy.index, slot->copy.role == COPY_PRIMARY);
}
