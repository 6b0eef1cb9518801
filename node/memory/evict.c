#include "node/memory/evict.h"

#include "node/core/stats/rare_warning.h"
#include "node/core/worker.h"
#include "node/memory/maintenance.h"
#include "node/replicas/snapshot.h"
#include "node/store/keys/databases.h"
#include "node/store/keys/observer.h"
#include "node/usage/sampling.h"

#define QUEUE_WARNING_PAUSE_MS 600000
/* Limits of one call: evictions, and steps of some hundred nanoseconds each. */
#define EVICTIONS_MAX 64
#define STEPS_MAX 1024
#define DOUBTFUL_ROUNDS 2 /* this round, and the time until the next one has ended */

enum evict_progress { EVICT_DONE, EVICT_MORE, EVICT_NONE, EVICT_NEEDLESS };

struct taken {
    uint64_t bytes;
    int64_t large; /* the part in large values */
};

/* Slot lock held. */
static bool is_in_scope(struct slot *slot, const struct evict_scope *scope)
{
    return (scope->replica == COPY_PEER_NONE || copy_has_member(&slot->copy, scope->replica)) &&
           (scope->slot_bytes_max == UINT64_MAX ||
            databases_memory(slot_keys(slot)) <= scope->slot_bytes_max);
}

static bool is_protected(const void *groups, struct bytes key)
{
    return key_groups_protect_key(groups, key);
}

/* Lets the evictor look at some keys. If the node does not serve the slot, it is skipped. */
static enum evict_progress look(struct worker *worker, struct evictor *evictor,
                                const struct evict_scope *scope)
{
    struct node *node = worker->node;
    unsigned index = node_next_filled(node, evictor_slot(evictor));
    if (index == SLOT_COUNT) {
        index = node_next_filled(node, 0);
    }
    /* A whole round found no key that may be evicted. Half of the slots may be copies. */
    if (index == SLOT_COUNT || evictor->fruitless >= 2 * SLOT_COUNT) {
        evictor->fruitless = 0;
        evictor->doubtful_rounds -= evictor->doubtful_rounds > 0;
        evictor->is_dry = key_groups_exist(node_groups(node));
        return EVICT_NONE;
    }
    evictor_jump(evictor, index);
    struct slot *slot = &node->slots[index];
    if (!slot_try_lock(slot)) {
        evictor_skip(evictor);
        return EVICT_MORE;
    }
    const bool may_delete = maintenance_may_delete(worker, slot);
    if (!may_delete && slot->copy.role == COPY_PRIMARY) {
        evictor->doubtful_rounds = DOUBTFUL_ROUNDS;
    }
    if (may_delete && is_in_scope(slot, scope)) {
        const struct key_groups *groups = node_groups(node);
        const bool protects =
            key_groups_hold_keys(groups) || key_groups_use_slot(groups, (uint16_t)index, true);
        evictor->spares = protects ? is_protected : NULL;
        evictor->context = groups;
        evictor_look(evictor, slot_keys(slot), worker->now_wall_ms);
    } else {
        evictor_skip(evictor);
    }
    slot_unlock(slot);
    return EVICT_MORE;
}

/* A list or stream without an expiry is seldom a cache: it usually is a queue of accepted jobs. */
static void note_if_queue(struct worker *worker, struct keyspace *keys, const struct object *victim)
{
    const enum object_type type = object_type(victim);
    if ((type != OBJECT_LIST && type != OBJECT_STREAM) ||
        keyspace_expire_at_ms(keys, victim) != 0) {
        return;
    }
    stat_add(&worker->stats.evicted_queues, 1);
    if (rare_warning_is_due(&worker->node->queue_warning_due_ms, worker->now_wall_ms,
                            QUEUE_WARNING_PAUSE_MS)) {
        log_warning(&worker->node->log,
                    "evicting lists or streams that have no expiry. If they are queues, jobs are "
                    "lost: keep them with `torc-ring group add --keep`, or set --eviction none");
    }
}

/* False if other workers have taken enough large values. */
static bool claim_large(struct ledger *ledger, const struct evict_scope *scope, int64_t size)
{
    int64_t taken = atomic_load(&ledger->large_taken);
    while (scope->large_until == 0 || taken < scope->large_until) {
        if (atomic_compare_exchange_weak(&ledger->large_taken, &taken, taken + size)) {
            return true;
        }
    }
    return false;
}

/* Deletes the best candidate, if it still is one. */
static enum evict_progress take(struct worker *worker, struct evictor *evictor,
                                const struct evict_scope *scope, struct taken *taken)
{
    struct node *node = worker->node;
    struct slot *slot = &node->slots[evictor_choose(evictor, node->store)];
    /* A long command may be waiting for room to read this very key. */
    if (slot_is_busy(slot) || !slot_try_lock(slot)) {
        return EVICT_MORE;
    }
    struct keyspace *keys = slot_keys(slot);
    const struct object *victim = maintenance_may_delete(worker, slot)
                                      ? evictor_claim(evictor, &keys, worker->now_wall_ms)
                                      : NULL;
    if (victim != NULL && (object_memory(victim) > scope->value_bytes_max ||
                           key_groups_protect_key(node_groups(node), object_key(victim)))) {
        victim = NULL;
    }
    if (victim != NULL) {
        const uint64_t size = object_memory(victim);
        const int64_t large = size >= BUDGET_LARGE ? (int64_t)size : 0;
        if (large > 0 && !claim_large(&node->ledger, scope, large)) {
            slot_unlock(slot);
            return EVICT_NEEDLESS;
        }
        taken->bytes += size;
        taken->large += large;
        note_if_queue(worker, keys, victim);
        usage_note_eviction(worker, victim);
        if (snapshot_is_on(node)) {
            snapshot_before_changes(worker, slot);
        }
        maintenance_delete(worker, slot, keys, victim, EVENT_EVICTED);
        stat_add(&worker->stats.evicted, 1);
    }
    slot_unlock(slot);
    if (evictor_due(evictor, node->store)) {
        const uint64_t led = (uint64_t)ledger_books(node).stock.led_permille;
        store_fit_eviction(node->store, node_key_count(node) * led / 1000);
    }
    return victim != NULL ? EVICT_DONE : EVICT_MORE;
}

bool evict_should_wait(const struct node *node)
{
    return store_derived_is_freeing(node->store);
}

bool evict_holds_writes(const struct node *node)
{
    const int64_t margin =
        (int64_t)(ledger_watermark(node, WATERMARK_OVER) - ledger_watermark(node, WATERMARK_LIMIT));
    return evict_should_wait(node) &&
           node_led_memory(node) - margin >
               atomic_load_explicit(&node->ledger.led_max, memory_order_relaxed);
}

struct eviction evict_some(struct worker *worker, struct evictor *evictor,
                           const struct evict_scope *scope, uint64_t wanted)
{
    if (!worker->has_lease) {
        /* Nothing may be deleted. A search would only take the CPU that the lease needs. */
        evictor->doubtful_rounds = DOUBTFUL_ROUNDS;
        return (struct eviction){.found_none = true};
    }
    const int policy = atomic_load_explicit(&worker->node->config.eviction, memory_order_relaxed);
    enum evict_progress progress = EVICT_DONE;
    struct taken taken = {0};
    unsigned evicted = 0;
    for (unsigned step = 0; step < STEPS_MAX && evicted < EVICTIONS_MAX && taken.bytes < wanted &&
                            progress < EVICT_NONE;
         step++) {
        if (progress == EVICT_DONE) {
            evictor_begin(evictor, (enum eviction_policy)policy);
        }
        progress = evictor_must_look(evictor) ? look(worker, evictor, scope)
                                              : take(worker, evictor, scope, &taken);
        evicted += progress == EVICT_DONE;
    }
    struct ledger *ledger = &worker->node->ledger;
    if (scope->lowers_plan) {
        atomic_fetch_sub(&ledger->evict, (int64_t)taken.bytes);
    }
    if (taken.large > 0) {
        atomic_fetch_add(&ledger->large_gone, taken.large);
    }
    return (struct eviction){taken.bytes, progress == EVICT_NONE, evictor->is_dry,
                             progress == EVICT_NEEDLESS};
}
