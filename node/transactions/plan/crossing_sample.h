/*
 * Samples the requests that a worker coordinates over several slots, for the advice on key groups
 * (hotkeys/group_advice.h). One thread: that worker.
 */
#ifndef TORC_NODE_TRANSACTIONS_PLAN_CROSSING_SAMPLE_H
#define TORC_NODE_TRANSACTIONS_PLAN_CROSSING_SAMPLE_H

#include "base/bytes.h"

#include <stddef.h>

struct crossing_sample;
struct step;
struct worker;

/* Returns NULL unless this request is sampled. `argv` is the command or batch itself, without the
 * torc.all.* prefix that routes it to a coordinator. */
struct crossing_sample *crossing_sample_begin(struct worker *worker, const struct bytes *argv,
                                              size_t argc);
/* crossing_sample_steps records the steps of a round; crossing_sample_end reports the sample and
 * frees it. Both accept a NULL sample. */
void crossing_sample_steps(struct crossing_sample *sample, const struct step *steps);
void crossing_sample_end(struct crossing_sample *sample);
/* Samples one member of a merged transaction, whose coordinator cannot tell the members apart. */
void crossing_sample_batch(struct worker *worker, const struct bytes *argv, size_t argc);

#endif
