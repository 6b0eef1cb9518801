/*
 * With --check, a write that has failed is sent again after a pause, until it is acknowledged. It
 * stays among its client's outstanding operations meanwhile. Runs in a worker's thread.
 */
#ifndef TORC_BENCH_RETRIES_H
#define TORC_BENCH_RETRIES_H

#include "bench/torc_bench/worker.h"

#include <stdbool.h>

/* Where nothing else would end the run, a write that has failed for so long does. */
#define RETRIES_LIMIT_S 20

void retries_init(struct worker *worker);
/* An attempt of a write has ended with this error. False if it was the last one: the write has
 * failed. Stages nothing. */
bool retries_take(struct client *client, const struct operation *operation, const char *error);
/* A write that was sent again is acknowledged. May stage others that have waited for it. */
void retries_take_acknowledgement(struct worker *worker);
/* Each write that waits for its next attempt fails with its last error. */
void retries_give_up(struct worker *worker);

#endif
