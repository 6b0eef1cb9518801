/*
 * Searches for weights that balance the slots, bytes or operations of the nodes, relative to their
 * intended weights. Each candidate is tried with the ring's real placement and its pins, so the
 * prediction is exact. A candidate that fills a node beyond its limit is rejected. Pure.
 */
#ifndef TORC_CLIENT_RING_REBALANCE_H
#define TORC_CLIENT_RING_REBALANCE_H

#include "base/attributes.h"
#include "client/ring/model/heavy_slots.h"
#include "ring/view/view.h"

#include <stdbool.h>
#include <stdint.h>

/* A smaller gain is not worth moving slots: the writes during the move change the balance by
 * more. */
#define REBALANCE_GAIN_MIN 0.02

struct rebalance_input {
    const struct view *view; /* sealed; no change is under way */
    const struct slot_loads *loads;
    bool copies;          /* each copy has the same load, so fair shares are of all copies */
    const double *sizes;  /* by slot: the bytes of one copy */
    const double *limits; /* by node: it may grow to so many bytes; 0 = no limit */
    /* By node: the intended weights are in this proportion. NULL = those of due_intended. */
    const double *proportions;
};

struct rebalance {
    uint32_t *weights;     /* owned; thousandths, one for each node of the view */
    uint32_t *intended;    /* owned; likewise */
    double imbalance_now;  /* the largest excess over a fair share: 0.1 = 10 % */
    double imbalance_best; /* with `weights`, or with the pins that were found */
    bool worthwhile;       /* it is better by REBALANCE_GAIN_MIN at least */

    /* Why an imbalance remains. */
    struct heavy_slots heavy;
    int full_node;   /* it lacks the room for its fair share; -1 = none */
    bool lacks_pins; /* more than PINS_MAX pins would help */
};

/* A node with weight 0 keeps it. The weights add up to about the sum of the intended weights. Among
 * equally good results, the one that moves the least wins. 0 or TORC_ENOMEM. */
int rebalance_find(struct rebalance *out, const struct rebalance_input *input) TORC_MUST_USE;
void rebalance_deinit(struct rebalance *rebalance);

#endif
