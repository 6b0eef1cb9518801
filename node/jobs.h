/*
 * The table of a worker's background jobs: all that it does by the clock, and not for a request.
 * core/job_schedule.h explains a row, and docs/internals/extending.md how to add one.
 */
#ifndef TORC_NODE_JOBS_H
#define TORC_NODE_JOBS_H

#include "node/core/job_schedule.h"

#include <stdint.h>

extern const struct job node_jobs[];

/* The quickest pace that any job of the worker asks for. Cheap enough for each round of the loop.
 */
enum job_pace jobs_pace(const struct worker *worker);

/* Steps that the loop also takes between two ticks. */
void jobs_give_credit(struct worker *worker, uint64_t now_ms);
void jobs_trim_bus_buffers(struct worker *worker);

#endif
