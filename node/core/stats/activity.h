/*
 * Records what a worker or helper thread is doing: for the watchdog, which looks for progress, and
 * for the crash handler, which names the request. Only the thread itself writes it.
 */
#ifndef TORC_NODE_CORE_STATS_ACTIVITY_H
#define TORC_NODE_CORE_STATS_ACTIVITY_H

#include "base/bytes.h"

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

struct command;
struct execution;
struct peer;

/* Identifies a request to its sender, who can then be told not to retry it after a crash. Zeroed =
 * nobody would retry it. */
struct request_origin {
    struct peer *peer; /* NULL = a client */
    uint64_t id;       /* id of the peer's frame; or the fingerprint of a client's request ID */
};

struct activity {
    /* any thread */
    _Atomic uint64_t progress;               /* grows with each round of the loop and command */
    _Atomic(const struct command *) command; /* the innermost one that runs; NULL = none */

    /* this thread, and its crash handler */
    const struct execution *execution; /* of the outermost command, while that runs; or NULL */
    struct request_origin origin;      /* requests that are created meanwhile inherit it */
    struct bytes
        client_label; /* of the request that is executed: see client_label.h; may be empty */
};

static inline void activity_advance(struct activity *activity)
{
    const uint64_t progress = atomic_load_explicit(&activity->progress, memory_order_relaxed);
    atomic_store_explicit(&activity->progress, progress + 1, memory_order_relaxed);
}

/* Call it when a command begins; `execution` may be NULL. Pass the result to activity_leave.
 * Commands inside a script do not count as progress, since the script may never end. */
static inline const struct command *activity_enter(struct activity *activity,
                                                   const struct command *command,
                                                   const struct execution *execution)
{
    const struct command *outer = atomic_load_explicit(&activity->command, memory_order_relaxed);
    if (outer == NULL) {
        activity_advance(activity);
        activity->execution = execution;
    }
    atomic_store_explicit(&activity->command, command, memory_order_relaxed);
    return outer;
}

static inline void activity_leave(struct activity *activity, const struct command *outer)
{
    atomic_store_explicit(&activity->command, outer, memory_order_relaxed);
}

/* Records which request the thread works for. Returns the previous one, for the caller to
 * restore. */
static inline struct request_origin activity_serve(struct activity *activity,
                                                   struct request_origin origin)
{
    const struct request_origin before = activity->origin;
    activity->origin = origin;
    return before;
}

#endif
