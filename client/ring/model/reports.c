#include "client/ring/model/reports.h"

#include <stdlib.h>

static void add_slot(struct member_state *states, const struct summary *summary,
                     const struct sizes *sizes, uint16_t slot)
{
    const struct large_slot size = {.slot = slot,
                                    .is_kept = sizes->kept[slot] >= sizes->slots[slot],
                                    .bytes = (uint64_t)sizes->slots[slot]};
    uint16_t holders[COPIES_MAX];
    for (size_t i = view_holders(summary->view, slot, holders); i > 0; i--) {
        const uint16_t holder = holders[i - 1];
        large_slots_offer(&states[holder].report.capacity.large, size,
                          info_or_zero(summary->nodes[holder].info.memory_limit));
    }
}

struct member_state *reports_create(const struct summary *summary, const struct sizes *sizes)
{
    struct member_state *states = calloc(summary->view->node_count + 1, sizeof(*states));
    if (states == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < summary->view->node_count; i++) {
        const struct node_info *info = &summary->nodes[i].info;
        if (info->memory_for_keys != INFO_UNKNOWN && info->memory_unevictable != INFO_UNKNOWN) {
            states[i].report.capacity =
                (struct capacity){.bytes_max = info->memory_for_keys,
                                  .unevictable_bytes = info->memory_unevictable,
                                  .has_sizes = info->answers,
                                  .stored_bytes = info->memory_bytes};
        }
    }
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        add_slot(states, summary, sizes, slot);
    }
    return states;
}
