/*
 * Samples the requests that a worker coordinates over several slots, for the advice on key groups
 * (hotkeys/group_advice.h). One thread: that worker.
 */
#ifndef TORC_NODE_TRANSACTIONS_CROSSING_SAMPLE_H
#define TORC_NODE_TRANSACTIONS_CROSSING_SAMPLE_H

#include "base/bytes.h"

#include <stddef.h>

struct crossing_sample;
struct request;
struct step;
struct worker;

/* NULL for most requests. `argv` is the command or batch, without a head for the coordinator. */
struct crossing_sample *crossing_sample_begin(struct worker *worker, const struct bytes *argv,
                                              size_t argc);
/* These two do nothing with NULL. The first takes the steps of a round; the second frees. */
void crossing_sample_steps(struct crossing_sample *sample, const struct step *steps);
void crossing_sample_end(struct crossing_sample *sample);

#endif
