/*
 * This node's HOTKEYS session: CPU time and network bytes by key, from START until STOP. Any
 * thread. Each worker records into a part of its own, so that workers write no common cache line.
 * All other functions lock every part, in order. So the lock of any part is enough to read the
 * session's state.
 */
#ifndef TORC_NODE_HOTKEYS_PROFILE_H
#define TORC_NODE_HOTKEYS_PROFILE_H

#include "base/limits.h"
#include "node/hotkeys/profile_report.h"
#include "node/os/spinlock.h"

#define PROFILE_HELPERS WORKERS_MAX /* the part that all helpers share */
#define PROFILE_PARTS (WORKERS_MAX + 1)

struct profile_counts {
    uint64_t totals[PROFILE_METRICS][PROFILE_SCOPES];
    struct key_sketch sketches[PROFILE_METRICS][SKETCH_SHARDS];
};

struct profile_clocks {
    uint64_t wall_ms, monotonic_ms;
    uint64_t user_us, system_us;
};

/* Zeroed: there is no session. */
struct profile {
    /* all locks to write, none to read */
    _Atomic uint64_t active_until_ms; /* monotonic; 0 = not active */

    /* all locks to write, any to read */
    bool exists;
    struct profile_options options;
    struct profile_clocks started, stopped;
    struct profile_counts sum; /* what has been collected from the parts */

    struct profile_part {
        struct spinlock lock;
        struct profile_counts *counts; /* lock; owned; NULL until needed, and after the session */
        char padding[CACHE_LINE];
    } parts[PROFILE_PARTS];
};

/* One key's share of a command. */
struct profile_use {
    struct bytes key; /* borrowed */
    uint64_t hash;
    uint16_t slot;
    uint64_t random; /* decides whether it is sampled; the same for all keys of a command */
    uint64_t cost[PROFILE_METRICS];
};

/* Replaces the last session's results. False: a session is active. */
bool profile_start(struct profile *profile, const struct profile_options *options) TORC_MUST_USE;
/* Keeps the results. False: no session was active. */
bool profile_stop(struct profile *profile);
/* Drops the results. False: a session is active. */
bool profile_reset(struct profile *profile) TORC_MUST_USE;
/* False: there are no results. */
bool profile_read(struct profile *profile, struct profile_report *out) TORC_MUST_USE;

/* True if commands are to be recorded. Stops a session whose DURATION has passed. */
bool profile_is_active(struct profile *profile, uint64_t monotonic_ms);
/* `part`: the index of the calling worker, or PROFILE_HELPERS. Without memory it records nothing.
 */
void profile_record(struct profile *profile, unsigned part, const struct profile_use *use);

#endif
