#include "node/tenants/tenants.h"

#include "base/error.h"
#include "base/min_max.h"
#include "node/core/rest.h"
#include "node/flash/flash.h"
#include "node/memory/evict.h"
#include "node/memory/memory.h"
#include "node/tenants/watch.h"

#include <inttypes.h>
#include <stdlib.h>

#define NO_TENANTS_DIGEST 1 /* of a census without tenants; 0 = no census has begun */
#define CENSUS_STEPS 2048   /* keys and slots in one tick: some 200 microseconds */

/* The pause after a census is a multiple of its duration, which bounds its share of the CPU. */
#define PAUSE_FACTOR 25
#define PAUSE_MIN_MS 1000
#define SHORT_PAUSE_FACTOR 4
#define SHORT_PAUSE_MIN_MS 100
#define CHANGE_SHARE 16 /* a change of 1/16 of a tenant's size or limit shortens the pause */

int tenancy_create(struct node *node, unsigned thread_count)
{
    struct tenancy *tenancy =
        calloc(1, sizeof(*tenancy) + thread_count * sizeof(*tenancy->threads));
    struct tenant_watch *watch = calloc(1, sizeof(*watch));
    if (tenancy == NULL || watch == NULL) {
        free(tenancy);
        free(watch);
        return TORC_ENOMEM;
    }
    pthread_mutex_init(&watch->lock, NULL);
    watch->thread_count = thread_count;
    tenancy->watch = watch;
    tenancy->make_room = tenants_make_room;
    node->tenancy = tenancy;
    return TORC_OK;
}

void tenancy_destroy(struct node *node)
{
    struct tenancy *tenancy = node->tenancy;
    if (tenancy == NULL) {
        return;
    }
    for (unsigned i = 0; i < tenancy->watch->thread_count; i++) {
        tenants_release(tenancy->threads[i].tenants);
        for (size_t id = 0; id < TENANTS_MAX; id++) {
            free(tenancy->threads[i].tallies[id].evictor);
        }
    }
    for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
        tenancy_end_journal(node, (uint16_t)slot, false);
    }
    for (size_t i = 0; i < NODES_MAX; i++) {
        free(tenancy->watch->reports[i]);
    }
    tenants_release(tenancy->tenants);
    buf_deinit(&tenancy->watch->sent);
    pthread_mutex_destroy(&tenancy->watch->lock);
    free(tenancy->watch);
    free(tenancy);
    node->tenancy = NULL;
}

/* ---- the census ---- */

/* Charges miss some changes, such as compression, so they are trusted only for small changes. */
static bool has_changed_much(const struct tenancy *tenancy, const struct tenants *tenants)
{
    for (size_t i = 0; tenants != NULL && i < tenants->count; i++) {
        const struct tenant *at = &tenants->items[i];
        const int64_t counted = tenancy->watch->counted[at->id];
        const int64_t change = llabs(tenancy_size(tenancy, at->id).own - counted);
        if (change > counted / CHANGE_SHARE && change > at->limit / CHANGE_SHARE / CHANGE_SHARE) {
            return true;
        }
    }
    return false;
}

/* NULL if there are none. */
static const struct tenants *tenants_of(const struct worker *worker)
{
    return worker->tenancy == NULL ? NULL : worker->tenancy->tenants;
}

static uint64_t digest_of(const struct worker *worker)
{
    return tenants_of(worker) == NULL ? NO_TENANTS_DIGEST : tenants_of(worker)->digest;
}

/* Under a volatile policy only a census tells how many bytes may be evicted, and so may borrow. */
static bool needs_census(const struct worker *worker)
{
    const struct node *node = worker->node;
    return worker->tenancy != NULL ||
           (ledger_watermark(node, WATERMARK_LIMIT) != 0 && node_evictable(node) == EVICT_EXPIRING);
}

static size_t count_lasting_keys(const struct node *node)
{
    const size_t expiring =
        store_expiry_count(node->store) + store_expiry_count(node->incoming_store);
    return beyond(node_key_count(node), expiring);
}

/* Kept keys may take the place of others, and so grow in a node whose size stays the same. */
static bool has_more_kept_keys(const struct node *node)
{
    const size_t counted = node->tenancy->watch->lasting_keys;
    /* A few keys always wait for the EXPIRE that follows their write. */
    const size_t few = node_key_count(node) / CHANGE_SHARE / CHANGE_SHARE;
    return node_evictable(node) == EVICT_EXPIRING &&
           count_lasting_keys(node) > counted + counted / CHANGE_SHARE + few;
}

/* Keys that come after others have gone are new too. */
static void follow_shrinking(const struct node *node)
{
    const int64_t bytes = node_stored_memory(node);
    if (bytes >= 0 && (uint64_t)bytes < atomic_load(&node->tenancy->census_bytes)) {
        atomic_store(&node->tenancy->census_bytes, (uint64_t)bytes);
    }
}

static bool census_is_due(const struct worker *worker, uint64_t now_ms)
{
    const struct tenancy *tenancy = worker->node->tenancy;
    const struct tenant_watch *watch = tenancy->watch;
    const uint64_t took_ms = watch->ended_ms - watch->began_ms;
    const uint64_t paused_ms = now_ms - watch->ended_ms;
    if (watch->digest != digest_of(worker) || atomic_load(&tenancy->was_flushed)) {
        return true;
    }
    if (watch->is_counting || paused_ms < SHORT_PAUSE_MIN_MS) {
        return false;
    }
    if (watch->epoch != atomic_load(&worker->node->epoch)) {
        return true;
    }
    return atomic_load(&tenancy->wants_census) || has_more_kept_keys(worker->node) ||
                   has_changed_much(tenancy, tenants_of(worker))
               ? paused_ms >= SHORT_PAUSE_FACTOR * took_ms
               : paused_ms >= PAUSE_MIN_MS + PAUSE_FACTOR * took_ms && !node_rests(worker->node);
}

static void begin_census(struct worker *worker, uint64_t now_ms)
{
    struct tenancy *tenancy = worker->node->tenancy;
    struct tenant_watch *watch = tenancy->watch;
    watch->census =
        (struct census){.may_be_compressed = atomic_load(&worker->node->uses_compression)};
    watch->is_counting = true;
    watch->digest = digest_of(worker);
    watch->epoch = atomic_load(&worker->node->epoch);
    watch->began_ms = now_ms;
    watch->lasting_keys = count_lasting_keys(worker->node);
    watch->bytes_before = node_stored_memory(worker->node);
    atomic_store(&tenancy->wants_census, false);
    atomic_store(&tenancy->was_flushed, false);
    atomic_store(&tenancy->census_slot, 0);
    atomic_store(&tenancy->census_cursor, 0);
    for (size_t id = 0; id < TENANTS_MAX; id++) {
        watch->behind_before[id] = atomic_load(&tenancy->accounts[id].grown_behind);
    }
}

/* True: all slots are counted. */
static bool go_on_with_census(struct worker *worker)
{
    struct node *node = worker->node;
    struct census *census = &node->tenancy->watch->census;
    const struct keep_rules rules = worker_keep_rules(worker);
    unsigned index = atomic_load(&node->tenancy->census_slot);
    for (size_t steps = 0; steps < CENSUS_STEPS && index < SLOT_COUNT; steps++) {
        index = census->cursor != 0 ? index : node_next_filled(node, index);
        if (index == SLOT_COUNT || !slot_try_lock(&node->slots[index])) {
            break;
        }
        struct slot *slot = &node->slots[index];
        steps += census_step(census, &rules, slot, flash_absent_in(node, (uint16_t)index));
        index += census->cursor == 0;
        atomic_store_explicit(&node->tenancy->census_cursor, census->cursor, memory_order_relaxed);
        atomic_store_explicit(&node->tenancy->census_slot, index, memory_order_relaxed);
        slot_unlock(slot);
    }
    return index == SLOT_COUNT;
}

/* A tenant's size is what the census has found, and what has changed behind it meanwhile. */
static void end_census(struct tenancy *tenancy, uint64_t now_ms)
{
    struct tenant_watch *watch = tenancy->watch;
    for (size_t id = 0; id < TENANTS_MAX; id++) {
        struct tenant_account *account = &tenancy->accounts[id];
        const int64_t behind = atomic_load(&account->grown_behind) - watch->behind_before[id];
        watch->counted[id] = watch->census.primary[id] + behind;
        atomic_store(&account->own_base, watch->counted[id] - atomic_load(&account->grown));
    }
    atomic_store(&tenancy->census_slot, 0);
    atomic_store(&tenancy->kept_primary, watch->census.kept_primary);
    atomic_store(&tenancy->kept_copied, watch->census.kept_copied);
    atomic_store(&tenancy->census_bytes,
                 watch->bytes_before > 0 ? (uint64_t)watch->bytes_before : 0);
    atomic_store(&tenancy->has_kept_bytes, true);
    atomic_store(&tenancy->has_census, watch->digest != NO_TENANTS_DIGEST);
    watch->is_counting = false;
    watch->counted_digest = watch->digest;
    /* After a new view, another node may have counted some of these keys too. */
    watch->counted_epoch = watch->census.newest_epoch > watch->epoch ? 0 : watch->epoch;
    watch->ended_ms = now_ms;
}

/* ---- ticks ---- */

void tenants_tick(struct worker *worker, uint64_t now_ms, uint64_t deadline_us)
{
    struct tenancy *tenancy = worker->node->tenancy;
    struct tenant_watch *watch = tenancy->watch;
    if (worker->tenancy != NULL) {
        tenancy_post_all(worker);
    }
    if (worker->index != 0) {
        return;
    }
    bool has_news = atomic_exchange(&tenancy->is_urgent, false);
    tenants_follow_config(worker, now_ms);
    if (worker->tenancy == NULL) {
        watch->counted_digest = 0;
        watch->sum_anyway_ms = 0;
        watch->is_evicting = false;
        atomic_store(&tenancy->summed_digest, 0);
        atomic_store(&tenancy->has_census, false);
    }
    if (!needs_census(worker)) {
        watch->digest = 0;
        watch->is_counting = false;
        atomic_store(&tenancy->has_kept_bytes, false);
        return;
    }
    follow_shrinking(worker->node);
    if (census_is_due(worker, now_ms)) {
        begin_census(worker, now_ms);
    }
    if (watch->is_counting && go_on_with_census(worker)) {
        end_census(tenancy, now_ms);
        has_news = true;
    }
    if (worker->tenancy != NULL) {
        tenants_exchange(worker, now_ms, has_news);
        watch->is_evicting = tenants_evict_excess(worker, deadline_us);
    }
}

bool tenants_need_haste(const struct worker *worker)
{
    const struct tenancy *tenancy = worker->node->tenancy;
    return worker->index == 0 && (tenancy->watch->is_counting || tenancy->watch->is_evicting ||
                                  atomic_load_explicit(&tenancy->is_urgent, memory_order_relaxed));
}

/* ---- INFO ---- */

/* Programs ask here whether keys may be evicted, and whether OBJECT FREQ answers. */
void tenants_write_policy(struct buf *out, struct node *node, const struct call *call)
{
    const enum eviction_policy policy = (enum eviction_policy)atomic_load(&node->config.eviction);
    /* The metrics and the cluster's totals are about the whole node. */
    const bool is_client = call->session != NULL && call->session->id != 0;
    const struct keep_rules rules = {.tenants = is_client ? tenancy_tenants(node) : NULL,
                                     .policy = node_evictable(node)};
    const struct tenant *owner =
        rules.tenants == NULL ? NULL : rules.tenants->databases[call->database].owner;
    const bool is_limited =
        atomic_load(&node->config.memory_bytes_max) != 0 || (owner != NULL && owner->limit != 0);
    enum evictable rule = keep_rules_of_database(&rules, call->database);
    rule = rule == EVICT_BY_POLICY ? rules.policy : rule;
    tenants_release(rules.tenants);
    if (rule == EVICT_NEVER || !eviction_is_in_effect(policy, is_limited)) {
        buf_append_text(out, "maxmemory_policy:noeviction\r\n");
        return;
    }
    const char *order = node_eviction_order(node) == policy
                            ? strchr(config_redis_policy(&node->config), '-')
                            : NULL;
    buf_append_format(out, "maxmemory_policy:%s%s\r\n", rule == EVICT_ANY ? "allkeys" : "volatile",
                      order != NULL ? order : "-lru");
}

void tenants_write_info(struct buf *out, struct node *node, const struct call *call)
{
    (void)call;
    const struct tenants *tenants = tenancy_tenants(node);
    const struct keep_rules rules = {.policy = node_evictable(node)};
    const struct capacity capacity = memory_capacity(node);
    buf_append_format(
        out, "tenants:%zu\r\nkept_bytes:%" PRIu64 "\r\nkept_bytes_max:%" PRIu64 "\r\n",
        tenants == NULL ? 0 : tenants->count, capacity.unevictable_bytes, capacity.bytes_max);
    for (size_t i = 0; tenants != NULL && i < tenants->count; i++) {
        const struct tenant *tenant = &tenants->items[i];
        const struct tenant_size size = tenancy_size(node->tenancy, tenant->id);
        buf_append_format(
            out, "tenant_%s:evict=%s,limit=%" PRId64 ",cluster_bytes=%" PRId64 ",bytes=%" PRId64,
            tenant->name, evictable_name(tenant->evict), tenant->limit, size.total, size.own);
        for (enum tenant_counter counter = 0; counter < TENANT_COUNTERS; counter++) {
            buf_append_format(out, ",%s=%" PRIu64, tenant_counter_name(counter),
                              tenancy_counter(node, tenant->id, counter));
        }
        buf_append_format(out, ",kept=%d\r\n", keep_rules_of_tenant(&rules, tenant) == EVICT_NEVER);
    }
    tenants_release(tenants);
}
