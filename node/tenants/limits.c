/* Keeps each tenant within its limit, with an evictor that is confined to the tenant. */
#include "node/memory/evict.h"
#include "node/os/clock.h"
#include "node/tenants/watch.h"

#include <stdlib.h>

/* The background ignores 1/64 of a limit, which the reports in flight may explain. */
#define NOISE_SHARE 64
#define TARGET_MS 1000 /* by then the other nodes have reported their evictions */

static bool may_evict(const struct worker *thread, const struct tenant *tenant)
{
    const struct keep_rules rules = worker_keep_rules(thread);
    /* After a change the old sizes may be those of other keys. */
    return keep_rules_of_tenant(&rules, tenant) != EVICT_NEVER &&
           atomic_load(&thread->node->tenancy->summed_digest) == thread->tenancy->tenants->digest;
}

/*
 * The own size down to which this node evicts while the tenant is beyond its limit. It stays fixed
 * for a while, unless the excess grows. The total lacks the latest evictions of the other nodes, so
 * with a new target after each batch, every node would evict the whole excess.
 */
static int64_t find_target(struct tenant_watch *watch, const struct tenant *tenant,
                           struct tenant_size size)
{
    if (size.total <= tenant->limit) {
        return size.own;
    }
    struct fixed_target *target = &watch->targets[tenant->id];
    const uint64_t now_ms = clock_coarse_ms();
    if (now_ms >= atomic_load(&target->until_ms) || tenant->limit != atomic_load(&target->limit) ||
        size.total > atomic_load(&target->total) + tenant->limit / NOISE_SHARE) {
        /* The bytes come first, so that no other thread takes the old ones for valid. */
        atomic_store(&target->bytes, tenant_target(tenant->limit, size));
        atomic_store(&target->limit, tenant->limit);
        atomic_store(&target->total, size.total);
        atomic_store(&target->until_ms, now_ms + TARGET_MS);
    }
    return atomic_load(&target->bytes);
}

/* The bytes that this node should evict before it adds so many. */
static int64_t find_excess(const struct worker *thread, const struct tenant *tenant, int64_t added)
{
    const struct tenant_size size = tenancy_own_size(thread, tenant);
    if (size.total + added <= tenant->limit || added > tenant->limit ||
        !may_evict(thread, tenant)) {
        return 0;
    }
    const int64_t target = find_target(thread->node->tenancy->watch, tenant, size);
    return tenant_excess(tenant->limit, target, size, added);
}

/* Evicts some of the excess, and sets *done. False: there is no excess, or no memory to search. */
static bool evict(struct worker *thread, const struct tenant *tenant, int64_t added,
                  struct eviction *done)
{
    const int64_t excess = find_excess(thread, tenant, added);
    struct evictor **evictor = &thread->tenancy->tallies[tenant->id].evictor;
    if (excess == 0) {
        return false;
    }
    if (*evictor == NULL) {
        if ((*evictor = malloc(sizeof(**evictor))) == NULL) {
            return false;
        }
        evictor_init(*evictor, prng_next(&thread->prng));
        (*evictor)->ignores_turnover = true;
    }
    const struct evict_scope scope = {.cause = EVICTED_FOR_TENANT,
                                      .replica = COPY_PEER_NONE,
                                      .value_bytes_max = UINT64_MAX,
                                      .tenant = tenant};
    *done = evict_some(thread, *evictor, &scope, (uint64_t)excess);
    _Atomic bool *lacks_victims = &thread->node->tenancy->accounts[tenant->id].lacks_victims;
    if ((done->bytes > 0 || done->lacks_victims) &&
        atomic_load(lacks_victims) != (done->bytes == 0)) {
        atomic_store(lacks_victims, done->bytes == 0);
    }
    return true;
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
        const struct tenant *full = tenancy_find_full(thread, database, command, argv, argc, 0);
        written = full == NULL ? written : UINT64_C(1) << (full - tenants->items);
    }
    for (; written != 0; written &= written - 1) {
        const struct tenant *tenant = &tenants->items[__builtin_ctzll(written)];
        if (tenant->limit != 0) {
            const int64_t added =
                is_batch ? 0 : tenancy_added(thread, tenant, database, command, argv, argc);
            struct eviction done;
            (void)evict(thread, tenant, added, &done);
        }
    }
}

struct tenant_goal {
    struct worker *worker;
    const struct tenant *tenant;
};

static bool step_for_tenant(void *context, uint64_t freed, struct eviction *done)
{
    (void)freed;
    const struct tenant_goal *goal = context;
    if (!evict(goal->worker, goal->tenant, 0, done)) {
        return false;
    }
    /* A tenant whose keys are all kept must not keep the worker busy. */
    done->found_none = done->bytes == 0 && (done->found_none || done->lacks_victims);
    return true;
}

bool tenants_evict_excess(struct worker *worker, uint64_t deadline_us)
{
    const struct tenants *tenants = worker->tenancy->tenants;
    bool has_more = false;
    for (const struct tenant *at = tenants->items; at < tenants->items + tenants->count; at++) {
        if (at->limit != 0 &&
            tenancy_own_size(worker, at).total > at->limit + at->limit / NOISE_SHARE) {
            struct tenant_goal goal = {worker, at};
            const enum evict_end end =
                evict_until((struct evict_goal){step_for_tenant, &goal}, deadline_us).end;
            has_more = has_more || end == EVICT_PAUSED || end == EVICT_MUST_WAIT;
        }
    }
    return has_more;
}
