/*
 * Calls a handler that somebody observes: the call is timed for the statistics and the slow log,
 * its keymiss events keep their order, and its overruns are counted (core/overruns.h). Most calls
 * need none of that. Runs on the executing thread.
 */
#ifndef TORC_NODE_REQUESTS_EXECUTE_CALL_OBSERVED_H
#define TORC_NODE_REQUESTS_EXECUTE_CALL_OBSERVED_H

#include "node/core/handler_call.h"

void call_observed(struct worker *worker, struct call *call, enum run_mode mode);

#endif
