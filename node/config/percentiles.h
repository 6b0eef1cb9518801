/*
 * The option latency-tracking-info-percentiles: which percentiles of command latency INFO shows. It
 * has Redis's format, "50 99 99.9"; an empty list is allowed.
 */
#ifndef TORC_NODE_CONFIG_PERCENTILES_H
#define TORC_NODE_CONFIG_PERCENTILES_H

#include "base/buf.h"
#include "base/bytes.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define PERCENTILES_MAX 16

/* Relaxed atomics, any thread. */
struct percentiles {
    _Atomic uint32_t count;
    _Atomic uint32_t thousandths[PERCENTILES_MAX]; /* of a percent */
};

/* True if the text is a list of numbers from 0 to 100 with at most three digits behind the point.
 */
bool percentiles_check(struct bytes text);
/* The text must have passed the check. */
void percentiles_store(struct percentiles *percentiles, struct bytes text);
void percentiles_format(const struct percentiles *percentiles, struct buf *out);

#endif
