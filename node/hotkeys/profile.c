#include "node/hotkeys/profile.h"

#include "node/os/clock.h"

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

/* Locks all shards, and stops a session whose time has passed. True if one is still active. */
static bool lock_session(struct profile *profile)
{
    for (size_t i = 0; i < SKETCH_SHARDS; i++) {
        spin_lock(&profile->shards[i].lock);
    }
    const uint64_t until_ms = atomic_load(&profile->active_until_ms);
    if (until_ms == 0 || clock_monotonic_ms() < until_ms) {
        return until_ms != 0;
    }
    profile->stopped = read_clocks();
    profile->stopped.monotonic_ms = until_ms;
    atomic_store(&profile->active_until_ms, 0);
    return false;
}

static void unlock_session(struct profile *profile)
{
    for (size_t i = 0; i < SKETCH_SHARDS; i++) {
        spin_unlock(&profile->shards[i].lock);
    }
}

static void start_locked(struct profile *profile, const struct profile_options *options)
{
    for (size_t i = 0; i < SKETCH_SHARDS; i++) {
        struct profile_shard *shard = &profile->shards[i];
        memset(shard->totals, 0, sizeof(shard->totals));
        key_sketch_clear(&shard->sketches[PROFILE_CPU]);
        key_sketch_clear(&shard->sketches[PROFILE_NET]);
    }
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
        profile->stopped = read_clocks();
        atomic_store(&profile->active_until_ms, 0);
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

static void add_shard(struct profile_report *report, const struct profile_shard *shard)
{
    for (size_t metric = 0; metric < PROFILE_METRICS; metric++) {
        for (size_t scope = 0; scope < PROFILE_SCOPES; scope++) {
            report->totals[metric][scope] += shard->totals[metric][scope];
        }
        key_sketch_rank(&shard->sketches[metric], 1, &report->rankings[metric]);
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
    for (size_t i = 0; exists && i < SKETCH_SHARDS; i++) {
        add_shard(out, &profile->shards[i]);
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

static void record_locked(struct profile_shard *shard, const struct profile_options *options,
                          const struct profile_use *use)
{
    const bool selected = profile_has_slot(options, use->slot);
    const bool sampled = selected && use->random % options->sample_ratio == 0;
    for (size_t metric = 0; metric < PROFILE_METRICS; metric++) {
        const uint64_t cost = use->cost[metric];
        shard->totals[metric][SCOPE_ALL_SLOTS] += cost;
        shard->totals[metric][SCOPE_SELECTED_SLOTS] += selected ? cost : 0;
        shard->totals[metric][SCOPE_SAMPLED] += sampled ? cost : 0;
        if (sampled && options->metrics[metric]) {
            const struct key_sample sample = {.key = use->key, .id = use->hash, .weight = cost};
            key_sketch_add(&shard->sketches[metric], &sample);
        }
    }
}

void profile_record(struct profile *profile, const struct profile_use *use)
{
    struct profile_shard *shard = &profile->shards[use->hash % SKETCH_SHARDS];
    spin_lock(&shard->lock);
    if (atomic_load(&profile->active_until_ms) != 0) {
        record_locked(shard, &profile->options, use);
    }
    spin_unlock(&shard->lock);
}
