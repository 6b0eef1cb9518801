/*
 * Remembers work that keeps turning out too long for a worker: a command, a script, the queries of
 * an index. The worker's attempt is undone each time, so work just over the limit would cost twice.
 * After some overruns in a row, the worker skips or shortens its attempts for a while. One thread.
 */
#ifndef TORC_NODE_CORE_OVERRUNS_H
#define TORC_NODE_CORE_OVERRUNS_H

#include "base/attributes.h"
#include "node/os/clock.h"

#include <stdbool.h>
#include <stdint.h>

#define OVERRUN_KINDS 32    /* a kind of work may push out another */
#define OVERRUNS_IN_A_ROW 4 /* work that is only sometimes long stays on the worker */
#define OVERRUN_SKIP_MS 30  /* so vain attempts take about 3 % of a worker's time */

struct overrun {
    uint64_t kind; /* a command's number, or a hash */
    uint64_t in_a_row;
    uint64_t skips_until_ms; /* monotonic clock */
};

/* Zeroed = none. */
struct overruns {
    struct overrun by_kind[OVERRUN_KINDS];
};

/* True if an attempt at this kind of work would probably be in vain. */
static inline bool overruns_expect(const struct overruns *all, uint64_t kind)
{
    const struct overrun *at = &all->by_kind[kind % OVERRUN_KINDS];
    return TORC_UNLIKELY(at->in_a_row >= OVERRUNS_IN_A_ROW) && at->kind == kind &&
           clock_monotonic_ms() < at->skips_until_ms;
}

/* Call it after an attempt of the full length. */
static inline void overruns_note(struct overruns *all, uint64_t kind, bool was_too_long)
{
    struct overrun *at = &all->by_kind[kind % OVERRUN_KINDS];
    if (TORC_UNLIKELY(was_too_long)) {
        *at = (struct overrun){.kind = kind,
                               .in_a_row = at->kind == kind ? at->in_a_row + 1 : 1,
                               .skips_until_ms = clock_monotonic_ms() + OVERRUN_SKIP_MS};
    } else if (at->kind == kind) {
        at->in_a_row = 0;
    }
}

#endif
