/*
 * Computes each node's *due*: its fair share of the slots, keys or bytes, by its weight. Pure.
 */
#ifndef TORC_RING_DIAGNOSIS_DUE_H
#define TORC_RING_DIAGNOSIS_DUE_H

#include "ring/view/view.h"

#include <stddef.h>
#include <stdint.h>

/*
 * Sets out[i] to the fraction of all slots that node i should own, if each slot has `copies`
 * owners. The fractions follow the weights but are at most 1; the surplus goes to the other nodes.
 * They add up to `copies`, or to the number of nodes with a weight if that is smaller.
 */
void due_shares(const uint32_t *weights, size_t count, unsigned copies, double *out);

/*
 * The weight that the operator intends for a node, in thousandths. That is its --weight, because
 * rebalance may have changed its weight in the ring. A drained node has 0, and a node that was
 * started with weight 0 has its weight in the ring.
 */
uint32_t due_intended(const struct view_node *node);

/* Two sets of shares; a node's due follows the set that gives it more. So a weight that rebalance
 * has chosen justifies a load just as a configured weight does. `others` may be NULL. */
struct due_by {
    const double *shares;
    const double *others;
};

/* The largest excess of any has[i] over that node's due of the sum of has[]: 0.1 = 10 %. Nodes
 * without a share do not count. 0 if the sum is 0. */
double due_excess(const double *has, const struct due_by *by, size_t count);
/* Sets out[i] to node i's due of `total`. */
void due_parts(double total, const struct due_by *by, size_t count, double *out);

#endif
