#include "client/ring/model/heavy_slots.h"

#include "ring/diagnosis/summary.h"

/* A node with a small share has few slots, and an ordinary one must not count as heavy there. */
#define TIMES_AVERAGE_MIN 20

static const char *group_in(const struct key_groups *groups, uint16_t slot)
{
    for (size_t i = 0; groups != NULL && i < groups->in_force; i++) {
        if (groups->prefixes[i].slot == slot) {
            return groups->prefixes[i].name;
        }
    }
    return NULL;
}

static void add_to_list(struct heavy_slots *heavy, struct heavy_slot slot)
{
    for (size_t i = 0; i < heavy->listed_count; i++) {
        if (slot.part > heavy->listed[i].part) {
            const struct heavy_slot lighter = heavy->listed[i];
            heavy->listed[i] = slot;
            slot = lighter;
        }
    }
    if (heavy->listed_count < HEAVY_SLOTS_LISTED) {
        heavy->listed[heavy->listed_count++] = slot;
    }
    heavy->count++;
}

struct heavy_slots heavy_slots_find(const struct view *view, const double *measure, unsigned ranks,
                                    const double *shares)
{
    struct heavy_slots heavy = {0};
    double parts[NODES_MAX] = {0}; /* in each node's heavy slots */
    double total = 0;
    for (size_t slot = 0; slot < SLOT_COUNT; slot++) {
        total += measure[slot];
    }
    for (uint16_t slot = 0; slot < SLOT_COUNT && total > 0; slot++) {
        uint16_t owners[COPIES_MAX];
        const size_t count = view_owners_placed(view, slot, owners);
        const double part = measure[slot] / total;
        /* A slot is heavy if it can unbalance its node by itself. */
        if (count == 0 || part < IMBALANCE_MAX * shares[owners[0]] ||
            part < (double)TIMES_AVERAGE_MIN / SLOT_COUNT) {
            continue;
        }
        add_to_list(&heavy,
                    (struct heavy_slot){slot, owners[0], part, group_in(view->groups, slot)});
        for (size_t rank = 0; rank < count && rank < ranks; rank++) {
            parts[owners[rank]] += part;
        }
    }
    for (size_t i = 0; i < view->node_count; i++) {
        if (shares[i] > 0 && parts[i] > (1 + IMBALANCE_MAX) * shares[i]) {
            heavy.overload_a_node = true;
        }
    }
    return heavy;
}
