/*
 * Commands that take long are executed by a helper (core/helpers.h), while the worker serves its
 * other clients. To the worker such a command is one that was sent away, as if another node led the
 * slot: what comes later for the slot waits until it is back.
 *
 * A command takes long if its handler says so (call_defer), or if its request is large. One that
 * has no keys does if it finds a slot busy: see slot_visit.h.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_LONG_COMMAND_H
#define TORC_NODE_REQUESTS_MACHINE_LONG_COMMAND_H

#include "base/limits.h"

#include <stdbool.h>
#include <stddef.h>

struct request;

static inline bool request_is_large(size_t size)
{
    return size >= REQUEST_LARGE;
}

enum long_result {
    LONG_EXECUTED,
    LONG_UNEXECUTED,
    LONG_REFUSED, /* a script has occupied the helpers for so long that others no longer wait */
};

/* Has a helper execute the request; `done` follows. False: there is no memory, and nothing was
 * done. */
bool long_command_begin(struct request *request,
                        void (*done)(struct request *request, enum long_result result));

#endif
