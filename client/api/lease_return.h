/*
 * Gives a lease back in the background, when its call cannot: the node does not answer, or the
 * call's time is spent. Otherwise all processes would wait until the lease expires.
 *
 * A request for a lease that has timed out may still be executed, even after the request that
 * gives the lease back, if that takes another connection. So the lease is looked for again, after
 * growing pauses, until it is found. Called without the lock; any thread.
 */
#ifndef TORC_CLIENT_API_LEASE_RETURN_H
#define TORC_CLIENT_API_LEASE_RETURN_H

#include "client/api/load_request.h"

/* Deletes the lease's key if it holds the token; both are copied. `was_granted`: the server has
 * answered the request for it. Without memory the lease expires. */
void lease_return_start(const struct load_request *request, struct bytes key, struct bytes token,
                        bool was_granted);

#endif
