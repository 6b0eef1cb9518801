/*
 * Submits calls to the engine and waits for them. Called without the lock; any thread. The
 * functions that wait are cancellation points, so their callers free what they hold with ON_EXIT.
 */
#ifndef TORC_CLIENT_API_SUBMIT_H
#define TORC_CLIENT_API_SUBMIT_H

#include "client/engine/handle.h"

/* Submits the call and waits until it is completed; the caller still releases it. Returns its
 * error, and makes that the thread's last error. 0: it has a reply. */
int submit_and_wait(struct torc *handle, struct call *call);
/* The same for many calls; returns the first error. */
int submit_all_and_wait(struct torc *handle, struct call *const *calls, size_t count);
/* Builds a call of the arguments and does the same; the caller frees *reply. */
int submit_bytes(struct torc *handle, const struct bytes *argv, size_t argc, redisReply **reply);
/* Lock held. Submits a long-lived call, which has an on_complete, and sends it. */
void submit_long_lived(struct torc *handle, struct call *call);
/* The key groups that the handle knows, or NULL; the caller releases them. Takes the lock. */
const struct key_groups *submit_key_groups(struct torc *handle);

#endif
