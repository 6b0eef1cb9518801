#include "node/memory/evict.h"

#include "node/core/peers.h"
#include "node/core/slots/prefetch.h"
#include "node/core/tenancy.h"
#include "node/core/worker.h"
#include "node/flash/flash.h"
#include "node/memory/maintenance.h"
#include "node/os/clock.h"
#include "node/replicas/snapshot.h"
#include "node/store/keys/databases.h"
#include "node/store/keys/observer.h"
#include "node/store/keys/on_flash.h"
#include "node/store/keys/store_thread.h"
#include "node/store/table/object.h"
#include "node/usage/sampling.h"

#include <assert.h>

/* Limits of one call: evictions, and steps of some hundred nanoseconds each. */
#define EVICTIONS_MAX 64
#define STEPS_MAX 1024
#define SPREAD_STEPS_MAX 32 /* the last round found only kept keys, so the next is spread out */
#define DOUBTFUL_ROUNDS 2   /* this round, and the time until the next one has ended */

/* Once in RECHECK_MS, a call takes at least RECHECK_STEPS before it gives up. It needs the rest of
 * STEPS_MAX to end the round, and to look for last resorts after that. */
#define RECHECK_MS 250
#define RECHECK_STEPS (STEPS_MAX / 2)

#define CLEANING_MS_MAX 10000 /* a change of key groups that is stuck must not stop eviction */

/* The last two end a search. */
enum evict_progress { EVICT_DONE, EVICT_MORE, EVICT_LOCKED, EVICT_NONE, EVICT_NEEDLESS };

/* Slot lock held. */
static bool is_in_scope(struct slot *slot, const struct evict_scope *scope)
{
    return scope->replica == COPY_PEER_NONE || copy_has_member(&slot->copy, scope->replica);
}

static bool is_for_own_memory(const struct evict_scope *scope)
{
    return !scope->only_on_flash && scope->replica == COPY_PEER_NONE && scope->tenant == NULL;
}

/* True if a value on flash takes some of what is short: the file, a tenant's limit, or the memory
 * of a replica that cannot use flash. */
static bool counts_flash(const struct node *node, const struct evict_scope *scope)
{
    if (scope->replica != COPY_PEER_NONE) {
        return atomic_load(&peers_at(node->peers, scope->replica)->room.lacks_flash);
    }
    return !is_for_own_memory(scope);
}

/* Spares kept keys, and the keys that are outside the scope. It also spares the *last
 * resorts* until a whole round has found nothing else: the newest large value, keys that a large
 * MGET is about to read, and keys that would free almost nothing because their values are on flash.
 */
struct filter {
    struct evictor_filter base;
    struct keep_rules rules;
    const struct tenant *tenant;
    bool only_on_flash;
    bool spares_absent;
    uint64_t spared_size;    /* as in the scope, if this slot may have such a value; or 0 */
    uint64_t newest_hash;    /* of the newest large value's key, if it is in this slot; or 0 */
    int64_t newest_size_max; /* beyond this, it would not fit even without all other keys */
    const struct sized_keys *sized; /* or NULL */
    enum last_resorts *last_resorts;
};

static bool is_last_resort(const struct filter *filter, const struct object *object)
{
    return (filter->spares_absent && object_is_absent(object)) ||
           (filter->sized != NULL &&
            sized_keys_contain(filter->sized, key_hash(object_key(object)))) ||
           (filter->newest_hash != 0 && key_hash(object_key(object)) == filter->newest_hash &&
            (int64_t)object_memory(object) <= filter->newest_size_max);
}

static bool must_stay(const struct filter *filter, struct keyspace *keys,
                      const struct object *object)
{
    const unsigned database = keyspace_number(keys);
    const struct bytes key = object_key(object);
    return (filter->only_on_flash && !object_has_stub(object)) ||
           (filter->spared_size != 0 && object_memory(object) >= filter->spared_size) ||
           (filter->tenant != NULL &&
            tenants_find(filter->rules.tenants, database, key) != filter->tenant) ||
           keep_rules_keep(&filter->rules, database, key, object_expires(object));
}

static bool spares(const struct evictor_filter *base, struct keyspace *keys,
                   const struct object *object)
{
    const struct filter *filter = (const struct filter *)base;
    if (must_stay(filter, keys, object)) {
        return true;
    }
    if (!is_last_resort(filter, object)) {
        *filter->last_resorts = LAST_RESORTS_UNSEEN;
        return false;
    }
    if (*filter->last_resorts == LAST_RESORTS_TAKEN) {
        return false;
    }
    *filter->last_resorts = LAST_RESORTS_SPARED;
    return true;
}

static bool spares_all(const struct evictor_filter *base, const struct keyspace *keys)
{
    const struct filter *filter = (const struct filter *)base;
    const unsigned database = keyspace_number(keys);
    if (filter->tenant != NULL &&
        !tenants_may_find(filter->rules.tenants, database, filter->tenant)) {
        return true;
    }
    const enum evictable rule = filter->tenant != NULL
                                    ? keep_rules_of_tenant(&filter->rules, filter->tenant)
                                    : keep_rules_of_database(&filter->rules, database);
    return rule == EVICT_NEVER || (rule == EVICT_EXPIRING && keyspace_expiry_count(keys) == 0);
}

/* By how much the primary slots exceed the scope's limit; 0 if it has none. */
static int64_t excess_of(const struct node *node, const struct evict_scope *scope)
{
    return scope->primary_max == NULL ? 0
                                      : node_primary_memory(node) - atomic_load(scope->primary_max);
}

static bool must_spare_last_resorts(const struct node *node, const struct evict_scope *scope)
{
    return scope->last_resorts_excess > 0 && excess_of(node, scope) < scope->last_resorts_excess;
}

/* Other workers evict for the same excess, so it can become too small during a search. */
static void reconsider_last_resorts(const struct node *node, struct evictor *evictor,
                                    const struct evict_scope *scope)
{
    if (TORC_UNLIKELY(evictor->last_resorts == LAST_RESORTS_TAKEN) &&
        must_spare_last_resorts(node, scope)) {
        evictor->last_resorts = LAST_RESORTS_SPARED;
    }
}

static inline struct filter filter_of(const struct worker *worker, struct evictor *evictor,
                                      const struct evict_scope *scope, const struct slot *slot)
{
    assert(scope->tenant == NULL || worker->tenancy != NULL);
    const struct node *node = worker->node;
    struct filter filter = {.base = {.spares = spares, .spares_all = spares_all},
                            .rules = worker_keep_rules(worker),
                            .tenant = scope->tenant,
                            .only_on_flash = scope->only_on_flash,
                            .last_resorts = &evictor->last_resorts};
    if (TORC_UNLIKELY(node->flash != NULL)) {
        filter.spares_absent = !counts_flash(node, scope) && !flash_stubs_take_half(node);
    }
    if (TORC_UNLIKELY(scope->spared_size != 0) &&
        databases_memory(slot_keys(slot)) >= scope->spared_size) {
        filter.spared_size = scope->spared_size;
    }
    if (TORC_UNLIKELY(slot->copy.index == atomic_load(&node->ledger.spared_slot)) &&
        worker->now_monotonic_ms < atomic_load(&node->ledger.spared_until_ms)) {
        filter.newest_hash = atomic_load(&node->ledger.spared_hash);
        filter.newest_size_max =
            scope->tenant != NULL ? scope->tenant->limit : atomic_load(&node->ledger.share_max);
    }
    if ((scope->cause == EVICTED_FOR_REQUEST || scope->cause == EVICTED_FOR_REPLICA) &&
        sized_keys_are_recent(&node->sized_keys, worker->now_monotonic_ms)) {
        filter.sized = &node->sized_keys;
    }
    /* A tenant's keys may be very few in a large slot, and so may the values in memory. A search
     * for a replica begins anew with each of its requests, so it would never end a thorough round.
     */
    const bool are_few = scope->tenant != NULL || scope->slot_plus_one != 0 || filter.spares_absent;
    filter.base.is_thorough =
        are_few && scope->replica == COPY_PEER_NONE && !evictor->lacks_victims;
    return filter;
}

/* False if the evictor can do without the filter, which is faster. */
static bool adds_to_policy(const struct filter *filter)
{
    return filter->rules.groups != NULL || filter->rules.tenants != NULL || filter->only_on_flash ||
           filter->spares_absent || filter->spared_size != 0 || filter->newest_hash != 0 ||
           filter->sized != NULL || *filter->last_resorts == LAST_RESORTS_TAKEN;
}

static enum evict_progress end_fruitless_round(const struct worker *worker, struct evictor *evictor,
                                               const struct evict_scope *scope)
{
    /* The slots that the round had to skip may have better keys. */
    const bool may_have_others = evictor->doubtful_rounds > 0 || node_has_busy_slots(worker->node);
    evictor->walk.fruitless = 0;
    evictor->doubtful_rounds -= evictor->doubtful_rounds > 0;
    if (evictor->last_resorts == LAST_RESORTS_SPARED &&
        !must_spare_last_resorts(worker->node, scope)) {
        evictor->last_resorts = may_have_others ? LAST_RESORTS_UNSEEN : LAST_RESORTS_TAKEN;
        evictor->lacks_victims = false;
        return EVICT_MORE;
    }
    evictor->last_resorts = LAST_RESORTS_UNSEEN;
    /* All keys of a tenant may be in the slot of one key group, which a long command has locked. */
    const bool has_groups = key_groups_exist(node_groups(worker->node));
    if (scope->tenant == NULL || !has_groups || !node_has_busy_slots(worker->node)) {
        evictor->lacks_victims = has_groups || worker->tenancy != NULL;
    }
    return EVICT_NONE;
}

static void prefetch_next_visits(const struct node *node, struct victim_walk *walk)
{
    struct walk_hint hints[WALK_PLAN_VISITS];
    const unsigned count = victim_walk_plan(walk, node->store, hints);
    if (count == 0) {
        return;
    }
    struct prefetch places;
    places.count = 0;
    for (unsigned i = 0; i < count && i < CONNECTION_BATCH_MAX; i++) {
        prefetch_add(&places, node, hints[i].slot, hints[i].hash);
    }
    prefetch_finish(&places, node);
}

/* Lets the evictor look at some keys. If the node does not serve the slot, it is skipped. A look
 * at many keys sets *steps to what it has cost. */
static enum evict_progress look(struct worker *worker, struct evictor *evictor,
                                const struct evict_scope *scope, unsigned *steps)
{
    struct node *node = worker->node;
    struct victim_walk *walk = &evictor->walk;
    if (scope->slot_plus_one != 0) {
        victim_walk_jump(walk, scope->slot_plus_one - 1u);
    }
    prefetch_next_visits(node, walk);
    const unsigned index = victim_walk_slot(walk, node->store, node->incoming_store);
    if (index == SLOT_COUNT) {
        return end_fruitless_round(worker, evictor, scope);
    }
    struct slot *slot = &node->slots[index];
    if (!slot_try_lock(slot)) {
        /* A key group's slot may have all keys of the tenant, and a worker will soon unlock it. */
        if (scope->tenant != NULL && !slot_is_busy(slot) &&
            key_groups_use_slot(node_groups(node), (uint16_t)index, false)) {
            return EVICT_NEEDLESS;
        }
        evictor_skip(evictor);
        return EVICT_LOCKED;
    }
    const bool may_delete = maintenance_may_delete(worker, slot);
    const bool is_held = !may_delete && slot->copy.role == COPY_PRIMARY;
    if (is_held) {
        evictor->doubtful_rounds = DOUBTFUL_ROUNDS;
    }
    if (may_delete && is_in_scope(slot, scope)) {
        reconsider_last_resorts(node, evictor, scope);
        struct filter filter = filter_of(worker, evictor, scope, slot);
        if (!key_groups_hold_keys(filter.rules.groups) &&
            !key_groups_use_slot(filter.rules.groups, (uint16_t)index, true)) {
            filter.rules.groups = NULL;
        }
        evictor->filter = adds_to_policy(&filter) ? &filter.base : NULL;
        *steps = evictor_look(evictor, slot_keys(slot));
        evictor->filter = NULL;
    } else {
        evictor_skip(evictor);
    }
    slot_unlock(slot);
    return is_held ? EVICT_LOCKED : EVICT_MORE;
}

/* A list or stream without an expiry is seldom a cache: it usually is a queue of accepted jobs. */
static void note_if_queue(struct worker *worker, struct keyspace *keys, const struct object *victim)
{
    const enum object_type type = object_type(victim);
    if ((type == OBJECT_LIST || type == OBJECT_STREAM) &&
        keyspace_expire_at_ms(keys, victim) == 0) {
        stat_add(&worker->stats.evicted_queues, 1);
    }
}

static void evict_key(struct worker *worker, struct slot *slot, struct keyspace *keys,
                      const struct object *victim, enum eviction_cause cause)
{
    if (TORC_UNLIKELY(object_has_stub(victim))) {
        flash_note_evicted(worker->node, object_stub(victim).value_size);
    }
    note_if_queue(worker, keys, victim);
    usage_note_eviction(worker, victim);
    if (snapshot_is_on(worker->node)) {
        snapshot_before_changes(worker, slot);
    }
    eviction_cause_count(cause, &worker->stats, 1);
    maintenance_delete(worker, slot, keys, victim, EVENT_EVICTED);
}

bool evict_one(struct worker *worker, struct slot *slot, struct keyspace *keys,
               const struct object *object, enum eviction_cause cause)
{
    const bool may_evict = maintenance_may_delete(worker, slot) && worker_is_current(worker) &&
                           tenancy_is_current(worker);
    if (may_evict) {
        evict_key(worker, slot, keys, object, cause);
    }
    return may_evict;
}

/* Other threads may have made the room meanwhile, or found that the excess is working memory. */
static bool has_excess(const struct node *node, const struct evict_scope *scope)
{
    return excess_of(node, scope) >= 0;
}

/* Large values are evicted one at a time, so that each worker sees what the last one has freed.
 * True: call end_large after the deletion. */
static bool begin_large(struct node *node, const struct evict_scope *scope)
{
    if (atomic_exchange(&node->ledger.evicts_large, true)) {
        return false;
    }
    const bool is_needed = has_excess(node, scope);
    atomic_store(&node->ledger.evicts_large, is_needed);
    return is_needed;
}

static void end_large(struct node *node)
{
    store_end_batch();
    const bool was_held = atomic_exchange(&node->ledger.evicts_large, false);
    assert(was_held);
}

/* Moves the victim's value to flash, or else evicts its key. Slot lock held. */
static enum evict_progress remove_victim(struct worker *worker, const struct evict_scope *scope,
                                         struct slot *slot, struct keyspace *keys,
                                         const struct object *victim, uint64_t *bytes)
{
    struct node *node = worker->node;
    enum eviction_cause cause = scope->cause;
    if (TORC_UNLIKELY(node->flash != NULL) && is_for_own_memory(scope)) {
        switch (flash_move_chosen(worker, slot, keys, victim, bytes)) {
        case FLASH_MOVED: return EVICT_DONE;
        case FLASH_IN_USE: return EVICT_MORE;
        case FLASH_BUSY:
            if (scope->waits_for_disk) {
                return EVICT_NEEDLESS;
            }
            cause = EVICTED_FOR_SLOW_DISK;
            break;
        case FLASH_REFUSED: cause = EVICTED_FOR_SLOW_DISK; break;
        case FLASH_FULL: cause = EVICTED_FOR_FLASH_FILE; break;
        case FLASH_IMMOVABLE: break;
        }
    }
    const uint64_t size = object_memory(victim);
    if (size >= BUDGET_LARGE && !begin_large(node, scope)) {
        return EVICT_NEEDLESS;
    }
    *bytes += size + (counts_flash(node, scope) ? object_absent_size(victim) : 0);
    evict_key(worker, slot, keys, victim, cause);
    if (size >= BUDGET_LARGE) {
        end_large(node);
    }
    return EVICT_DONE;
}

size_t evict_key_count(struct node *node)
{
    const struct budget budget = ledger_budget(node);
    return node_key_count(node) * (size_t)budget_primary_permille(&budget) / 1000;
}

/* Removes the best candidate, if it still is one. */
static enum evict_progress take(struct worker *worker, struct evictor *evictor,
                                const struct evict_scope *scope, uint64_t *bytes)
{
    struct node *node = worker->node;
    struct slot *slot = &node->slots[evictor_choose(evictor, node->store)];
    /* A long command may be waiting for room to read this very key. */
    if (slot_is_busy(slot) || !slot_try_lock(slot)) {
        return EVICT_LOCKED;
    }
    struct keyspace *keys = slot_keys(slot);
    const bool may_take = maintenance_may_delete(worker, slot) && is_in_scope(slot, scope);
    const struct object *victim = may_take ? evictor_claim(evictor, &keys) : NULL;
    reconsider_last_resorts(node, evictor, scope);
    const struct filter filter = filter_of(worker, evictor, scope, slot);
    if (victim != NULL && (object_memory(victim) > scope->value_bytes_max ||
                           spares(&filter.base, keys, victim) || !tenancy_is_current(worker))) {
        victim = NULL;
    }
    const enum evict_progress progress =
        victim == NULL ? EVICT_MORE : remove_victim(worker, scope, slot, keys, victim, bytes);
    slot_unlock(slot);
    if (evictor_due(evictor, node->store)) {
        store_fit_eviction(node->store, evict_key_count(node));
    }
    return progress;
}

bool evict_should_wait(const struct node *node)
{
    return store_derived_is_freeing(node->store);
}

bool evict_awaits_cleaning(const struct worker *worker)
{
    const struct node *node = worker->node;
    const struct key_groups *groups = node_groups(node);
    return key_groups_step(groups) == GROUPS_CLEAN &&
           (worker->groups.begun != groups->version ||
            clock_monotonic_ms() < worker->groups.begun_ms + CLEANING_MS_MAX);
}

bool evict_holds_writes(const struct node *node)
{
    return evict_should_wait(node) &&
           node_primary_memory(node) >
               atomic_load_explicit(&node->ledger.gap_end, memory_order_relaxed);
}

/* The steps that this call takes before it believes that there are no victims. An evictor can rest
 * for minutes, in which the node gets other slots and keys. Its next few steps could all fall on
 * slots that other nodes lead, and a write would be refused although most keys may be evicted. */
static unsigned plan_recheck(struct evictor *evictor, uint64_t now_ms)
{
    if (now_ms < evictor->recheck_at_ms) {
        return 0;
    }
    evictor->recheck_at_ms = now_ms + RECHECK_MS;
    return RECHECK_STEPS;
}

struct eviction evict_some(struct worker *worker, struct evictor *evictor,
                           const struct evict_scope *scope, uint64_t wanted)
{
    if (!worker->has_lease || !worker_is_current(worker)) {
        /* Nothing may be deleted without the lease, and a search would only take the CPU that it
         * needs. A node that may have missed a tenant does not know which keys are kept. */
        evictor->doubtful_rounds = DOUBTFUL_ROUNDS;
        return (struct eviction){.found_none = true};
    }
    const enum eviction_policy policy = node_eviction_order(worker->node);
    const unsigned recheck_steps = plan_recheck(evictor, worker->now_monotonic_ms);
    enum evict_progress progress = EVICT_DONE;
    uint64_t bytes = 0;
    unsigned evicted = 0;
    bool met_lock = false;
    unsigned all_steps = 0;
    while (all_steps < (evictor->lacks_victims ? recheck_steps + SPREAD_STEPS_MAX : STEPS_MAX) &&
           evicted < EVICTIONS_MAX && bytes < wanted && progress < EVICT_NONE) {
        if (progress == EVICT_DONE) {
            if (bytes > 0 && !has_excess(worker->node, scope)) {
                break;
            }
            evictor_begin(evictor, policy);
        }
        unsigned steps = 1;
        if (!evictor_must_look(evictor)) {
            progress = take(worker, evictor, scope, &bytes);
        } else if (evictor->walk.fruitless >= 2 * SLOT_COUNT && all_steps >= recheck_steps) {
            /* A round has found no key that may be evicted, and nor has the next, thorough one. */
            progress = end_fruitless_round(worker, evictor, scope);
        } else {
            progress = look(worker, evictor, scope, &steps);
        }
        all_steps += steps;
        evicted += progress == EVICT_DONE;
        met_lock |= progress == EVICT_LOCKED;
    }
    return (struct eviction){.bytes = bytes,
                             .found_none = progress == EVICT_NONE,
                             .lacks_victims = evictor->lacks_victims,
                             .is_needless = progress == EVICT_NEEDLESS,
                             .met_lock = met_lock};
}

struct evict_result evict_until(struct evict_goal goal, uint64_t deadline_us)
{
    uint64_t bytes = 0;
    struct eviction done;
    while (goal.step(goal.context, bytes, &done)) {
        bytes += done.bytes;
        if (done.found_none) {
            return (struct evict_result){EVICT_FOUND_NONE, bytes};
        }
        if (done.is_needless) {
            return (struct evict_result){EVICT_MUST_WAIT, bytes};
        }
        /* The transaction that has locked the slot may need this worker to end. */
        if ((done.bytes == 0 && done.met_lock) || clock_monotonic_us() >= deadline_us) {
            return (struct evict_result){EVICT_PAUSED, bytes};
        }
    }
    return (struct evict_result){EVICT_REACHED_GOAL, bytes};
}
