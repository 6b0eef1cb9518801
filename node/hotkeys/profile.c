#include "node/hotkeys/profile.h"

#include "node/os/clock.h"

#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

static uint64_t microseconds(struct timeval time)
{
    return (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_usec;
}

static struct profile_clocks read_clocks(void)
{
    struct rusage usage = {0};
    getrusage(RUSAGE_SELF, &usage);
    return (struct profile_clocks){.wall_ms = clock_wall_ms(),
                                   .monotonic_ms = clock_monotonic_ms(),
                                   .user_us = microseconds(usage.ru_utime),
                                   .system_us = microseconds(usage.ru_stime)};
}

/* Moves the counts of all parts into the sum. */
static void collect_locked(struct profile *profile)
{
    struct profile_counts *sum = &profile->sum;
    for (struct profile_part *part = profile->parts; part < profile->parts + PROFILE_PARTS;
         part++) {
        for (size_t metric = 0; part->counts != NULL && metric < PROFILE_METRICS; metric++) {
            for (size_t scope = 0; scope < PROFILE_SCOPES; scope++) {
                sum->totals[metric][scope] += part->counts->totals[metric][scope];
            }
            for (size_t i = 0; i < SKETCH_SHARDS; i++) {
                key_sketch_merge(&sum->sketches[metric][i], &part->counts->sketches[metric][i]);
            }
        }
        free(part->counts);
        part->counts = NULL;
    }
}

static void stop_locked(struct profile *profile)
{
    profile->stopped = read_clocks();
    atomic_store(&profile->active_until_ms, 0);
    collect_locked(profile);
}

/* Locks all parts, and stops a session whose time has passed. True if one is still active. */
static bool lock_session(struct profile *profile)
{
    for (size_t i = 0; i < PROFILE_PARTS; i++) {
        spin_lock(&profile->parts[i].lock);
    }
    const uint64_t until_ms = atomic_load(&profile->active_until_ms);
    if (until_ms == 0 || clock_monotonic_ms() < until_ms) {
        return until_ms != 0;
    }
    stop_locked(profile);
    profile->stopped.monotonic_ms = until_ms;
    return false;
}

static void unlock_session(struct profile *profile)
{
    for (size_t i = 0; i < PROFILE_PARTS; i++) {
        spin_unlock(&profile->parts[i].lock);
    }
}

static void start_locked(struct profile *profile, const struct profile_options *options)
{
    memset(&profile->sum, 0, sizeof(profile->sum));
    profile->exists = true;
    profile->options = *options;
    profile->started = read_clocks();
    const uint64_t end_ms = profile->started.monotonic_ms + (uint64_t)options->duration_s * 1000;
    atomic_store(&profile->active_until_ms, options->duration_s == 0 ? UINT64_MAX : end_ms);
}

bool profile_start(struct profile *profile, const struct profile_options *options)
{
    const bool active = lock_session(profile);
    if (!active) {
        start_locked(profile, options);
    }
    unlock_session(profile);
    return !active;
}

bool profile_stop(struct profile *profile)
{
    const bool active = lock_session(profile);
    if (active) {
        stop_locked(profile);
    }
    unlock_session(profile);
    return active;
}

bool profile_reset(struct profile *profile)
{
    const bool active = lock_session(profile);
    if (!active) {
        profile->exists = false;
    }
    unlock_session(profile);
    return !active;
}

static void add_counts(struct profile_report *report, const struct profile_counts *counts)
{
    memcpy(report->totals, counts->totals, sizeof(report->totals));
    for (size_t metric = 0; metric < PROFILE_METRICS; metric++) {
        for (size_t i = 0; i < SKETCH_SHARDS; i++) {
            key_sketch_rank(&counts->sketches[metric][i], 1, &report->rankings[metric]);
        }
    }
}

bool profile_read(struct profile *profile, struct profile_report *out)
{
    const bool active = lock_session(profile);
    const bool exists = profile->exists;
    const struct profile_clocks *start = &profile->started;
    const struct profile_clocks end = active ? read_clocks() : profile->stopped;
    *out = (struct profile_report){.options = profile->options,
                                   .active = active,
                                   .started_ms = start->wall_ms,
                                   .duration_ms = end.monotonic_ms - start->monotonic_ms,
                                   .user_us = end.user_us - start->user_us,
                                   .system_us = end.system_us - start->system_us};
    if (exists) {
        collect_locked(profile);
        add_counts(out, &profile->sum);
    }
    unlock_session(profile);
    return exists;
}

bool profile_is_active(struct profile *profile, uint64_t monotonic_ms)
{
    const uint64_t until_ms = atomic_load(&profile->active_until_ms);
    if (until_ms == 0 || monotonic_ms < until_ms) {
        return until_ms != 0;
    }
    const bool active = lock_session(profile);
    unlock_session(profile);
    return active;
}

static void record_locked(struct profile_counts *counts, const struct profile_options *options,
                          const struct profile_use *use)
{
    const bool selected = profile_has_slot(options, use->slot);
    const bool sampled = selected && use->random % options->sample_ratio == 0;
    for (size_t metric = 0; metric < PROFILE_METRICS; metric++) {
        const uint64_t cost = use->cost[metric];
        counts->totals[metric][SCOPE_ALL_SLOTS] += cost;
        counts->totals[metric][SCOPE_SELECTED_SLOTS] += selected ? cost : 0;
        counts->totals[metric][SCOPE_SAMPLED] += sampled ? cost : 0;
        if (sampled && options->metrics[metric]) {
            const struct key_sample sample = {.key = use->key, .id = use->hash, .weight = cost};
            key_sketch_add(&counts->sketches[metric][use->hash % SKETCH_SHARDS], &sample);
        }
    }
}

void profile_record(struct profile *profile, unsigned part, const struct profile_use *use)
{
    assert(part < PROFILE_PARTS);
    struct profile_part *own = &profile->parts[part];
    spin_lock(&own->lock);
    if (own->counts == NULL && atomic_load(&profile->active_until_ms) != 0) {
        own->counts = calloc(1, sizeof(*own->counts));
    }
    if (own->counts != NULL) {
        record_locked(own->counts, &profile->options, use);
    }
    spin_unlock(&own->lock);
}
