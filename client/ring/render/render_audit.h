/*
 * The result of `torc-ring check`, as text of at most 80 columns and as JSON. Pure.
 */
#ifndef TORC_CLIENT_RING_RENDER_AUDIT_H
#define TORC_CLIENT_RING_RENDER_AUDIT_H

#include "client/ring/model/audit.h"
#include "client/ring/shared/cells.h"

#include <jansson.h>

/* Appends to `out`, and sets out->failed if memory runs out. */
void render_audit(struct buf *out, const struct audit *audit, double seconds, struct look look);
/* Appends the progress of the comparison, without a newline. */
void render_audit_progress(struct buf *out, const struct audit *audit, struct look look);
/* A new reference; NULL without memory. */
json_t *render_audit_json(const struct audit *audit, double seconds);

#endif
