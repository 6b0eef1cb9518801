/*
 * The output of torc-ring as JSON, for programs; what is in it is written down in torc-ring(1).
 * Pure.
 */
#ifndef TORC_CLIENT_RING_RENDER_JSON_H
#define TORC_CLIENT_RING_RENDER_JSON_H

#include "client/ring/model/pin_contents.h"
#include "client/ring/model/progress.h"
#include "client/ring/model/proposal.h"
#include "ring/diagnosis/summary.h"

#include <jansson.h>

/* All return a new reference, or NULL without memory. */
json_t *render_status_json(const struct summary *summary, const struct pin_contents *contents);
json_t *render_slots_json(const struct view *view, char *const *keys, int count);
/* `outcome` says what became of the proposal; torc-ring(1) lists the values. */
json_t *render_plan_json(const struct proposal *proposal, const char *outcome);
json_t *render_progress_json(const struct progress *progress);

#endif
