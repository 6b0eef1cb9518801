/*
 * Compares all keys of a source and of the cluster: types, values and expiries. It only reads. A
 * key that differs is read again, because a client may just have written it. One thread.
 */
#ifndef TORC_CLIENT_IMPORT_COMPARE_H
#define TORC_CLIENT_IMPORT_COMPARE_H

#include "client/import/source.h"

struct comparison {
    uint64_t source_keys, target_keys;
    struct tally differences; /* only the reasons are used, not the rows */
};

/* *out is zeroed by the caller. */
int compare(struct source *source, struct target *target, struct comparison *out) TORC_MUST_USE;

#endif
