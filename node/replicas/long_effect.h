/*
 * Applies a slow effect at a replica on a helper thread (core/helpers.h), so that the stream goes
 * on for all other slots. The slot stays locked until the effect is applied, so no view, read or
 * takeover can see the slot without it. The effect can therefore be acknowledged at once. Later
 * effects on the slot queue behind it. The end of a compared refill that has many keys to merge is
 * applied in the same way, once it is certain to succeed.
 */
#ifndef TORC_NODE_REPLICAS_LONG_EFFECT_H
#define TORC_NODE_REPLICAS_LONG_EFFECT_H

#include "node/bus/bus_connection.h"
#include "replication/copy.h"

#include <stdbool.h>
#include <stddef.h>

struct slot;

/* Hands an effect that the worker's adapter has deferred to a helper. Takes over the slot's lock,
 * which the caller holds, and the buffer with the operation. */
void long_effect_begin(const struct bus_connection *bus, struct slot *slot, struct buf *encoded);

/* For an operation whose slot is busy. If a helper is applying effects of the same stream there,
 * queues the operation behind them. COPY_APPLIED, COPY_PASSED or COPY_LATER. */
enum copy_verdict long_effect_follow(const struct bus_connection *bus, struct slot *slot,
                                     const struct op *op, struct bytes encoded);

#endif
