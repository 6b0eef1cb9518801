/*
 * A handle's writes outdate what it knows of their keys: the near cache, the absent keys, and the
 * values that torc_get_or_load is loading. Requires the handle's lock.
 */
#ifndef TORC_CLIENT_ENGINE_OWN_WRITES_H
#define TORC_CLIENT_ENGINE_OWN_WRITES_H

#include "client/engine/call.h"

/* A key that is being loaded. */
struct loading_key {
    struct loading_key *next;
    struct bytes key;          /* borrowed */
    _Atomic(bool) was_written; /* any thread may read it */
};

/* Sets loading->was_written when a write of the key is submitted or completed. `loading` is
 * borrowed until own_writes_unwatch. */
void own_writes_watch(struct torc *handle, struct loading_key *loading);
void own_writes_unwatch(struct torc *handle, struct loading_key *loading);

/* To be called for each call that does not only read. */
void own_writes_submitted(struct torc *handle, const struct call *call);
void own_writes_completed(struct torc *handle, const struct call *call);

#endif
