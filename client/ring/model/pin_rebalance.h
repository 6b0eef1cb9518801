/*
 * Searches for pins that balance the bytes or operations of the nodes, relative to their intended
 * weights. It changes no weight. Pure.
 *
 * Each step moves one slot's load from the fullest node to another, so that both end at least
 * REBALANCE_GAIN_MIN below where the fullest node was. Several nodes may be equally full, so a step
 * need not lower the largest imbalance. The last steps are dropped unless together they do. A
 * second search finds the same last steps, and drops them again: so it moves nothing.
 */
#ifndef TORC_CLIENT_RING_PIN_REBALANCE_H
#define TORC_CLIENT_RING_PIN_REBALANCE_H

#include "client/ring/model/rebalance.h"
#include "client/ring/model/sizes.h"

/* *pins gets all pins of the next ring, and out->weights stays NULL. No node with a weight may be
 * down. 0 or TORC_ENOMEM. */
int pin_rebalance_find(struct rebalance *out, struct pins *pins,
                       const struct rebalance_input *input,
                       const struct sizes *sizes) TORC_MUST_USE;

#endif
