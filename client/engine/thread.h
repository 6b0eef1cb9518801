/* Starts the library's own threads, with at least 8 MiB of stack. They block all signals, which
 * belong to the application. */
#ifndef TORC_CLIENT_ENGINE_THREAD_H
#define TORC_CLIENT_ENGINE_THREAD_H

#include "base/attributes.h"

#include <pthread.h>
#include <stdbool.h>

/* 0 or TORC_ENOMEM. A detached thread must not be joined. */
int thread_start(pthread_t *out, void *(*run)(void *), void *context, bool detached) TORC_MUST_USE;

#endif
