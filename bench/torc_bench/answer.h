/*
 * What becomes of operations: replies counted, redirections followed, losses counted, broken
 * connections made again. Runs in the worker's thread.
 */
#ifndef TORC_BENCH_ANSWER_H
#define TORC_BENCH_ANSWER_H

#include "bench/torc_bench/connection.h"
#include "bench/torc_bench/worker.h"

/* For connections whose owner is a struct client. Static storage. */
const struct connection_events *answer_events(void);
/* The server of this closed connection may have failed. With a slot map, that is fetched again.
 * Otherwise the connection will go to the next of the given servers. */
void answer_look_elsewhere(struct connection *connection);
/* The operation has failed for good. */
void answer_count_failure(struct worker *worker, const struct operation *operation,
                          const char *text);

#endif
