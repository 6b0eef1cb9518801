/*
 * What `prefixes` and `curve` print, as text and as JSON. Pure.
 */
#ifndef TORC_CLIENT_RING_RENDER_USAGE_H
#define TORC_CLIENT_RING_RENDER_USAGE_H

#include "client/ring/model/usage.h"
#include "client/ring/shared/cells.h"

#include <jansson.h>

/* The largest and the busiest kinds, and the sum of all others. */
void render_prefixes(struct buf *out, const struct prefix_list *list, struct look look);
void render_curve(struct buf *out, const struct curve *curve, struct look look);

/* NULL without memory. This list has all kinds. */
json_t *render_prefixes_json(const struct prefix_list *list);
json_t *render_curve_json(const struct curve *curve);

#endif
