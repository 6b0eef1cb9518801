/*
 * Runs a long command on a helper thread (core/helpers.h), while the worker serves its other
 * clients. The worker treats the command as if it had been forwarded: later requests for the slot
 * wait until it is back.
 *
 * A command is long if its handler says so (call_defer), or if the request is large. A command
 * without keys is long if it finds a slot busy: see slot_visit.h.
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
    LONG_REFUSED, /* not run: a script has occupied the helpers beyond busy-reply-threshold */
};

/* Has a helper execute the request; `done` follows. False: there is no memory, and nothing was
 * done. */
bool long_command_begin(struct request *request,
                        void (*done)(struct request *request, enum long_result result));

#endif
