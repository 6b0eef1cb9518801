#include "node/store/keys/expiry_hints.h"

#include "base/min_max.h"

#include <stdlib.h>

struct expiry_hints *expiry_hints_create(void)
{
    struct expiry_hints *hints = aligned_alloc(CACHE_LINE, sizeof(*hints));
    if (hints == NULL) {
        return NULL;
    }
    for (unsigned group = 0; group < HINT_GROUPS; group++) {
        atomic_init(&hints->groups[group], HINT_NEVER);
    }
    for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
        atomic_init(&hints->slots[slot], HINT_NEVER);
    }
    return hints;
}

static void lower_group(struct expiry_hints *hints, unsigned group, uint64_t at_ms)
{
    uint64_t before_ms = expiry_hint_of_group(hints, group);
    while (at_ms < before_ms &&
           !atomic_compare_exchange_weak(&hints->groups[group], &before_ms, at_ms)) {
    }
}

void expiry_hints_set(struct expiry_hints *hints, unsigned slot, uint64_t at_ms)
{
    atomic_store(&hints->slots[slot], at_ms);
    lower_group(hints, slot / HINT_GROUP_SLOTS, at_ms);
}

void expiry_hints_renew_group(struct expiry_hints *hints, unsigned group)
{
    /* Clear it first. A slot's new hint is then either read below, or lowers the group's itself. */
    atomic_store(&hints->groups[group], HINT_NEVER);
    uint64_t soonest_ms = HINT_NEVER;
    for (unsigned slot = group * HINT_GROUP_SLOTS; slot < (group + 1) * HINT_GROUP_SLOTS; slot++) {
        soonest_ms = min_u64(soonest_ms, expiry_hint_of_slot(hints, slot));
    }
    lower_group(hints, group, soonest_ms);
}
