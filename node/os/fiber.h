/*
 * A fiber is a coroutine with its own stack: its function can suspend in the middle of its work
 * without blocking a thread. One thread at a time uses a fiber, but any thread may resume it. So
 * the function must keep no thread-local state, such as the address of errno, while it is
 * suspended.
 */
#ifndef TORC_NODE_OS_FIBER_H
#define TORC_NODE_OS_FIBER_H

#include "base/attributes.h"

#include <stdbool.h>
#include <stddef.h>

struct fiber;

/* The stack takes memory only as deep as it has been used. NULL if there is no memory. */
struct fiber *fiber_create(size_t stack_size) TORC_MUST_USE;
/* Its function must have returned. NULL is allowed. */
void fiber_destroy(struct fiber *fiber);

/* Sets the function that the next fiber_resume starts. The previous function must have returned. */
void fiber_prepare(struct fiber *fiber, void (*function)(void *context), void *context);
/* Runs the function until it returns (true) or suspends itself (false). */
bool fiber_resume(struct fiber *fiber) TORC_MUST_USE;
/* Called by the function. Returns at the next fiber_resume. */
void fiber_suspend(struct fiber *fiber);

#endif
