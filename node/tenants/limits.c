/* Keeps each tenant within its limit, with an evictor that is confined to the tenant. */
#include "node/memory/evict.h"
#include "node/memory/memory.h"
#include "node/os/clock.h"
#include "node/tenants/watch.h"

#include <stdlib.h>

/* The background ignores 1/64 of a limit, which the reports in flight may explain. */
#define NOISE_SHARE 64

static bool may_evict(const struct worker *thread, const struct tenant *tenant)
{
    const struct keep_rules rules = worker_keep_rules(thread);
    /* After a change the old sizes may be those of other keys. */
    return keep_rules_of_tenant(&rules, tenant) != EVICT_NEVER &&
           atomic_load(&thread->node->tenancy->summed_digest) == thread->tenancy->tenants->digest;
}

/* Evicts some of the excess. False: there is none, or this node has no key to evict for it. */
static bool evict(struct worker *thread, const struct tenant *tenant, int64_t added)
{
    const int64_t excess = tenant_excess(tenant->limit, tenancy_own_size(thread, tenant), added);
    struct evictor **evictor = &thread->tenancy->tallies[tenant->id].evictor;
    if (excess == 0 || added > tenant->limit || !may_evict(thread, tenant)) {
        return false;
    }
    if (*evictor == NULL) {
        if ((*evictor = malloc(sizeof(**evictor))) == NULL) {
            return false;
        }
        evictor_init(*evictor, prng_next(&thread->prng));
    }
    const struct evict_scope scope = {.cause = EVICTED_FOR_TENANT,
                                      .replica = COPY_PEER_NONE,
                                      .slot_bytes_max = UINT64_MAX,
                                      .value_bytes_max = UINT64_MAX,
                                      .tenant = tenant};
    const struct eviction done = evict_some(thread, *evictor, &scope, (uint64_t)excess);
    _Atomic bool *is_dry = &thread->node->tenancy->accounts[tenant->id].is_dry;
    if ((done.bytes > 0 || done.is_dry) && atomic_load(is_dry) != (done.bytes == 0)) {
        atomic_store(is_dry, done.bytes == 0);
    }
    return done.bytes > 0 || !(done.found_none || done.is_dry);
}

void tenants_make_room(struct worker *thread, unsigned database, const struct command *command,
                       const struct bytes *argv, size_t argc)
{
    const struct tenants *tenants = thread->tenancy->tenants;
    /* A script or a transaction may write to any tenant, so it evicts what earlier ones added. */
    const bool is_batch = (command->flags & COMMAND_BATCH) != 0;
    uint64_t written = is_batch ? UINT64_MAX >> (TENANTS_MAX - tenants->count)
                                : tenancy_written(thread, database, command, argv, argc);
    /* One tenant does not evict for a command that another refuses. */
    if (!is_batch && (written & (written - 1)) != 0) {
        const struct tenant *full = tenancy_find_full(thread, database, command, argv, argc);
        written = full == NULL ? written : UINT64_C(1) << (full - tenants->items);
    }
    for (; written != 0; written &= written - 1) {
        const struct tenant *tenant = &tenants->items[__builtin_ctzll(written)];
        if (tenant->limit != 0) {
            (void)evict(thread, tenant,
                        is_batch ? 0
                                 : tenancy_added(thread, tenant, database, command, argv, argc));
        }
    }
}

bool tenants_evict_excess(struct worker *worker)
{
    const struct tenants *tenants = worker->tenancy->tenants;
    const uint64_t until_us = clock_monotonic_us() + MEMORY_SLICE_US;
    bool has_more = false;
    for (const struct tenant *at = tenants->items; at < tenants->items + tenants->count; at++) {
        bool goes_on = at->limit != 0 &&
                       tenancy_own_size(worker, at).total > at->limit + at->limit / NOISE_SHARE;
        while (goes_on && (goes_on = evict(worker, at, 0)) && clock_monotonic_us() < until_us) {
        }
        has_more = has_more || goes_on;
    }
    return has_more;
}
