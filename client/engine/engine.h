/*
 * The engine of a handle: takes calls in, sends them, reads replies, runs timers. All functions
 * require the handle's lock.
 */
#ifndef TORC_CLIENT_ENGINE_ENGINE_H
#define TORC_CLIENT_ENGINE_ENGINE_H

#include "client/engine/handle.h"

/* Creates the descriptors and draws the origin of request IDs, unless this process has done so. 0,
 * or TORC_EIO with errno. */
int engine_open(struct torc *handle) TORC_MUST_USE;
/* If the program's loop polls the number of a parent's descriptor, and that number is free: makes
 * it that of the next engine_open. */
void engine_claim_loop_fd(struct torc *handle);
/* Closes those descriptors, and forgets the timers. */
void engine_close(struct torc *handle);

/* One turn, by the leader: writes, waits for an event, reads. Does not wait if all calls of the
 * waiter, which may be NULL, are answered, and not after until_ms. If timers are due, the turn
 * reads and runs them instead of waiting. The thread may be cancelled while handle->polling. */
void engine_step(struct torc *handle, const struct waiter *waiter, uint64_t until_ms);

/* Takes a reference to the call and dispatches it, at its due_ms if that is set. 0, or
 * TORC_EOVERLOAD: too many calls are outstanding; then the call is not taken and has an error text.
 * Long-lived calls are always taken. */
int engine_submit(struct torc *handle, struct call *call) TORC_MUST_USE;
/* Dispatches a call that is in no list at due_ms, after the calls that are due then already. */
void engine_delay(struct torc *handle, struct call *call, uint64_t due_ms);
/* Sends what has been submitted, even while a batch is being gathered. */
void engine_flush_now(struct torc *handle);
/* For a blocking call: waits briefly for the next calls of the threads that were answered together
 * with this thread, and sends all calls at once. See struct gather. */
void engine_flush_gathered(struct torc *handle);
/* For an asynchronous call: sends it if nothing else is in flight to its node, or if enough calls
 * are queued there. Otherwise it is sent in the next turn, after a reply has arrived. */
void engine_flush_corked(struct torc *handle, struct call *call);

/* Makes sure that timers run at due_ms. */
void engine_schedule(struct torc *handle, uint64_t due_ms);
/* Wakes the thread that polls. */
void engine_wake(struct torc *handle);

/* Completes a call that is in no list: with call->reply, or with call->error and its text. */
void engine_complete(struct torc *handle, struct call *call);
/* Like engine_complete, with this error. */
void engine_fail(struct torc *handle, struct call *call, int error, const struct endpoint *endpoint,
                 const char *reason);
/* For torc_close, when no other thread uses the handle: fails all calls, closes all connections. */
void engine_shutdown(struct torc *handle);

#endif
