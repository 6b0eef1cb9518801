/*
 * Bitmaps that repeat the role of each slot, for work on all slots that should not lock them all.
 * A slot's bits are written under its lock, and only when they change. Any thread may read them.
 */
#ifndef TORC_NODE_CORE_SLOT_ROLES_H
#define TORC_NODE_CORE_SLOT_ROLES_H

#include "node/core/slot.h"

struct slot_roles {
    /* Of the view that all slots have; the control thread writes it. 0 while a view is being
     * installed, or if the view does not have this run of the node. */
    _Atomic uint64_t epoch;
    _Atomic uint64_t primary[SLOT_COUNT / 64]; /* COPY_PRIMARY */
    _Atomic uint64_t steady[SLOT_COUNT / 64];  /* slot_leads, and it is not being handed over */
};

/* Call it after a slot's role may have changed, or the answer of slot_leads. Slot lock held. */
void slot_roles_note(struct slot_roles *roles, const struct slot *slot);

static inline bool slot_roles_is_primary(const struct slot_roles *roles, unsigned slot)
{
    return (atomic_load(&roles->primary[slot / 64]) >> slot % 64 & 1) != 0;
}

#endif
