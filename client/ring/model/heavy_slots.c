#include "client/ring/model/heavy_slots.h"

#include "ring/diagnosis/summary.h"
#include "ring/view/naming.h"

#include <math.h>

/* A node with a small share has few slots, and an ordinary one must not count as heavy there. */
#define TIMES_AVERAGE_MIN 20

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

/* The loads of one slot at its owners. */
struct spread {
    uint16_t owners[COPIES_MAX];
    size_t count;
    double sum, most;
};

static struct spread spread_of(const struct view *view, const struct slot_loads *loads,
                               uint16_t slot)
{
    struct spread spread = {0};
    spread.count = view_owners_placed(view, slot, spread.owners);
    for (size_t rank = 0; rank < spread.count; rank++) {
        spread.sum += loads->by_rank[rank][slot];
        spread.most = fmax(spread.most, loads->by_rank[rank][slot]);
    }
    return spread;
}

struct heavy_slots heavy_slots_find(const struct view *view, const struct slot_loads *loads,
                                    const double *shares)
{
    struct heavy_slots heavy = {0};
    double held[NODES_MAX] = {0}; /* in each node's heavy slots */
    double total = 0;
    double share_sum = 0;
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        total += spread_of(view, loads, slot).sum;
    }
    for (size_t i = 0; i < view->node_count; i++) {
        share_sum += shares[i];
    }
    const double per_share = share_sum > 0 ? total / share_sum : 0;
    for (uint16_t slot = 0; slot < SLOT_COUNT && per_share > 0; slot++) {
        const struct spread spread = spread_of(view, loads, slot);
        const double part = spread.sum / total;
        /* A slot is heavy if it can unbalance its node by itself. */
        if (part < (double)TIMES_AVERAGE_MIN / SLOT_COUNT ||
            spread.most < IMBALANCE_MAX * shares[spread.owners[0]] * per_share) {
            continue;
        }
        add_to_list(&heavy,
                    (struct heavy_slot){slot, spread.owners[0], part, naming_group_in(view, slot)});
        for (size_t rank = 0; rank < spread.count; rank++) {
            held[spread.owners[rank]] += loads->by_rank[rank][slot];
        }
    }
    for (size_t i = 0; i < view->node_count; i++) {
        if (shares[i] > 0 && held[i] > (1 + IMBALANCE_MAX) * shares[i] * per_share) {
            heavy.overload_a_node = true;
        }
    }
    return heavy;
}
