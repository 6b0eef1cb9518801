/*
 * Copies a source that forbids PSYNC, by SCAN and DUMP. As with a snapshot, all is first stored in
 * a temporary file. So the cluster's keys are deleted only when the source is no longer needed,
 * even if the source is a proxy for the cluster itself. One thread.
 */
#ifndef TORC_CLIENT_IMPORT_SCAN_COPY_H
#define TORC_CLIENT_IMPORT_SCAN_COPY_H

#include "client/import/source.h"

/* Adds one input with the libraries and keys of all shards. */
int scan_copy_fetch(struct source *source, struct inputs *inputs) TORC_MUST_USE;
/* As load_input, for that input. */
int scan_copy_load(struct pass *pass, struct input *input) TORC_MUST_USE;

#endif
