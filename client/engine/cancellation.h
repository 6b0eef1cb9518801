/*
 * pthread_cancel, for the program's threads. A thread may be cancelled only where it holds nothing
 * that other threads need, or where a function of ON_EXIT gives that back:
 *
 * - before it submits a call for which it waits;
 * - while it waits: for its calls (waiter.h), for another thread's load, or in a backoff;
 * - in a function of the program.
 *
 * Everywhere else, cancellation is deferred. handle_lock does that until handle_unlock. Any thread.
 */
#ifndef TORC_CLIENT_ENGINE_CANCELLATION_H
#define TORC_CLIENT_ENGINE_CANCELLATION_H

#include "client/engine/on_exit.h"

/* The calling thread cannot be cancelled until cancellation_allow. Pairs may nest. */
void cancellation_defer(void);
/* The outermost one restores the state that the program has set. It is no cancellation point. */
void cancellation_allow(void);

static inline void cancellation_allow_at(const int *unused)
{
    (void)unused;
    cancellation_allow();
}

/* Defers cancellation until the block is left, also by an exception. */
#define DEFER_CANCELLATION()                                                                       \
    ON_EXIT(cancellation_allow_at) const int deferred = (cancellation_defer(), 0)

#endif
