/*
 * Runs a pipeline as a transaction. Called without the handle's lock, by the pipeline's thread.
 */
#ifndef TORC_CLIENT_API_PIPELINE_H
#define TORC_CLIENT_API_PIPELINE_H

#include "client/engine/call.h"

/* torc_pipeline_execute_atomic, on the connection that `watch` has reserved unless that is NULL.
 * TORC_ESTALE also: nothing was executed, because a watched key may have changed. */
int pipeline_execute_atomic(struct torc_pipeline *pipeline, const struct call *watch);
/* The handle that it was created for. */
struct torc *pipeline_handle(const struct torc_pipeline *pipeline);

#endif
