/*
 * Copies a source that forbids PSYNC, by SCAN and DUMP. That is no snapshot: each key is copied as
 * it is when its turn comes. One thread.
 */
#ifndef TORC_CLIENT_IMPORT_SCAN_COPY_H
#define TORC_CLIENT_IMPORT_SCAN_COPY_H

#include "client/import/source.h"

/* When it returns 0, the cluster has answered every request. */
int scan_copy(struct pass *pass, struct source *source) TORC_MUST_USE;

#endif
