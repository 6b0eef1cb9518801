/*
 * Chooses which copy of a slot answers a command that only reads (enum torc_read_from). Requires
 * the handle's lock, except where a function says otherwise.
 */
#ifndef TORC_CLIENT_ENGINE_REPLICA_READS_H
#define TORC_CLIENT_ENGINE_REPLICA_READS_H

#include "client/engine/handle.h"

/* True if a replica may answer the call: it only reads, and its options allow it. Such calls have
 * no order among others. Works without the lock too. */
bool replica_reads_allowed(const struct torc *handle, const struct call *call);
/* The node for the first attempt of such a call. NULL: the primary, as for all other calls. */
struct node *replica_reads_choose(struct torc *handle, struct call *call);

#endif
