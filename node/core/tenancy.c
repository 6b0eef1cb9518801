#include "node/core/tenancy.h"

#include "base/error.h"
#include "node/commands/key_access.h"
#include "node/commands/key_options.h"
#include "node/resp/number.h"
#include "node/resp/request_text.h"
#include "node/store/keys/compress.h"
#include "node/store/keys/databases.h"
#include "node/store/keys/journal.h"
#include "node/store/keys/on_flash.h"
#include "node/store/keys/places.h"

#include <stdio.h>
#include <stdlib.h>

#define UNPOSTED_MAX (64 * 1024) /* of one thread and tenant; and at most 1/1024 of its limit */
/* A tenant that may evict is refused only 1/16 above its limit. Until then, other nodes may have
 * the keys to evict. */
#define GAP_SHARE 16

#define LOAD(field) atomic_load_explicit(&(field), memory_order_relaxed)

/* What one tenant was charged during an undo journal. */
struct journal_charge {
    struct journal_charge *next;
    unsigned id;
    struct tenant_charge sum;
};

/* ---- the rules ---- */

static void open_account(struct node *node, unsigned id)
{
    struct tenant_account *account = &node->tenancy->accounts[id];
    atomic_store(&account->own_base, -LOAD(account->grown));
    atomic_store(&account->total_base, -LOAD(account->grown));
    atomic_store(&account->lacks_victims, false);
    for (enum tenant_counter counter = 0; counter < TENANT_COUNTERS; counter++) {
        atomic_fetch_add(&account->counted_before[counter], tenancy_counter(node, id, counter));
    }
}

void tenancy_follow_settings(struct node *node, const struct settings *settings)
{
    struct tenancy *tenancy = node->tenancy;
    const struct tenants *before = tenancy->tenants;
    const struct tenants *tenants = NULL;
    const int result = tenants_create(settings, &tenants);
    if (result != TORC_OK) {
        /* Without the rules it would evict keys that are kept. */
        log_error(&node->log, "cannot read the tenants: %s; stopping", torc_strerror(result));
        abort();
    }
    if (tenants == NULL && before == NULL) {
        return;
    }
    unsigned rules = 0;
    for (size_t i = 0; tenants != NULL && i < tenants->count; i++) {
        const struct tenant *tenant = &tenants->items[i];
        const struct tenant *former = tenants_named(before, bytes_of(tenant->name));
        if (former == NULL || former->id != tenant->id) {
            open_account(node, tenant->id);
        }
        tenancy_review(tenancy, tenant);
        rules |= 1u << tenant->evict;
    }
    pthread_mutex_lock(&node->view_lock);
    tenancy->tenants = tenants;
    pthread_mutex_unlock(&node->view_lock);
    atomic_store(&tenancy->rules_in_use, rules);
    atomic_fetch_add(&tenancy->version, 1);
    atomic_store(&tenancy->is_urgent, true);
    tenants_release(before);
    worker_wake(node->workers[0]);
}

const struct tenants *tenancy_tenants(struct node *node)
{
    pthread_mutex_lock(&node->view_lock);
    const struct tenants *tenants = tenants_retain(node->tenancy->tenants);
    pthread_mutex_unlock(&node->view_lock);
    return tenants;
}

void tenancy_begin(struct worker *thread)
{
    struct tenancy_thread *own = &thread->node->tenancy->threads[thread->index];
    const uint64_t version = atomic_load(&thread->node->tenancy->version);
    if (version != own->version) {
        tenants_release(own->tenants);
        own->tenants = tenancy_tenants(thread->node);
        own->version = version;
        thread->tenancy = own->tenants == NULL ? NULL : own;
    }
}

enum evictable node_evictable(const struct node *node)
{
    const enum eviction_policy policy = (enum eviction_policy)LOAD(node->config.eviction);
    return policy == EVICTION_NONE          ? EVICT_NEVER
           : eviction_only_volatile(policy) ? EVICT_EXPIRING
                                            : EVICT_ANY;
}

enum eviction_policy node_eviction_order(const struct node *node)
{
    const enum eviction_policy policy =
        (enum eviction_policy)atomic_load_explicit(&node->config.eviction, memory_order_relaxed);
    const bool is_limited =
        atomic_load_explicit(&node->config.memory_bytes_max, memory_order_relaxed) != 0;
    return policy != EVICTION_NONE && eviction_is_in_effect(policy, is_limited) ? policy
                                                                                : EVICTION_LRU;
}

/* A bit for each enum evictable that the policy or a tenant has. */
static unsigned rules_in_force(const struct node *node)
{
    return 1u << node_evictable(node) |
           (node->tenancy == NULL ? 0 : LOAD(node->tenancy->rules_in_use));
}

bool node_may_evict_lasting_keys(const struct node *node)
{
    return (rules_in_force(node) & 1u << EVICT_ANY) != 0;
}

bool node_may_evict(const struct node *node)
{
    const unsigned rules = rules_in_force(node);
    return (rules & 1u << EVICT_ANY) != 0 ||
           ((rules & 1u << EVICT_EXPIRING) != 0 && (store_has_volatile_keys(node->store) ||
                                                    store_has_volatile_keys(node->incoming_store)));
}

const struct tenant *tenancy_find(const struct worker *thread, const struct keyspace *keys,
                                  struct bytes key)
{
    return thread->tenancy == NULL
               ? NULL
               : tenants_find(thread->tenancy->tenants, keyspace_number(keys), key);
}

/* ---- sizes and counters ---- */

struct tenant_size tenancy_size(const struct tenancy *tenancy, unsigned id)
{
    const struct tenant_account *account = &tenancy->accounts[id];
    const int64_t grown = LOAD(account->grown);
    const int64_t total = LOAD(account->total_base) + grown;
    const int64_t own = LOAD(account->own_base) + grown;
    return (struct tenant_size){.total = total > 0 ? total : 0, .own = own > 0 ? own : 0};
}

struct tenant_size tenancy_own_size(const struct worker *thread, const struct tenant *tenant)
{
    const struct tenant_size size = tenancy_size(thread->node->tenancy, tenant->id);
    const int64_t unposted = thread->tenancy->tallies[tenant->id].unposted;
    return (struct tenant_size){size.total + unposted, size.own + unposted};
}

uint64_t tenancy_counter(const struct node *node, unsigned id, enum tenant_counter counter)
{
    const uint64_t before = atomic_load(&node->tenancy->accounts[id].counted_before[counter]);
    uint64_t sum = 0;
    for (unsigned i = 0; i < node->worker_count + node->helper_count; i++) {
        sum += stat_read(&node->tenancy->threads[i].tallies[id].counters[counter]);
    }
    return sum - before;
}

void tenancy_review(struct tenancy *tenancy, const struct tenant *tenant)
{
    const uint64_t bit = UINT64_C(1) << tenant->id;
    const bool is_near =
        tenant->limit != 0 && tenancy_size(tenancy, tenant->id).total >= tenant->limit / 2;
    if (is_near != ((LOAD(tenancy->near_limit) & bit) != 0)) {
        is_near ? atomic_fetch_or(&tenancy->near_limit, bit)
                : atomic_fetch_and(&tenancy->near_limit, ~bit);
    }
}

/* Makes growth known to the other threads, and much growth to the other nodes. */
static void grow(struct node *node, struct tenant_account *account, int64_t bytes)
{
    struct tenancy *tenancy = node->tenancy;
    const int64_t grown = atomic_fetch_add(&account->grown, bytes) + bytes;
    const int64_t step = LOAD(account->report_step);
    if (step != 0 && llabs(grown - LOAD(account->reported)) >= step && !LOAD(tenancy->is_urgent)) {
        atomic_store(&tenancy->is_urgent, true);
        worker_wake(node->workers[0]);
    }
}

static void post(struct worker *thread, const struct tenant *tenant)
{
    struct tenancy *tenancy = thread->node->tenancy;
    struct tenant_account *account = &tenancy->accounts[tenant->id];
    struct tenant_tally *tally = &thread->tenancy->tallies[tenant->id];
    atomic_fetch_add(&account->grown_behind, tally->unposted_behind);
    grow(thread->node, account, tally->unposted);
    tally->unposted = tally->unposted_behind = 0;
    tenancy_review(tenancy, tenant);
}

/* The charge for a change of the key with that hash. The census needs many ticks for a large slot,
 * and goes through it in the order of the hashes. */
static inline struct tenant_charge
charge_for(const struct tenancy *tenancy, const struct keyspace *keys, uint64_t hash, int64_t bytes)
{
    const unsigned slot = keyspace_slot(keys);
    const unsigned census_slot = LOAD(tenancy->census_slot);
    bool is_behind = slot < census_slot;
    if (slot == census_slot) {
        is_behind = place_of(keyspace_number(keys), hash) < LOAD(tenancy->census_cursor);
    }
    return (struct tenant_charge){.bytes = bytes, .behind = is_behind ? bytes : 0};
}

static void add_charge(struct tenant_charge *sum, struct tenant_charge charge)
{
    sum->bytes += charge.bytes;
    sum->behind += charge.behind;
}

static void apply_charge(struct worker *thread, const struct tenant *tenant,
                         struct tenant_charge charge)
{
    struct tenant_tally *tally = &thread->tenancy->tallies[tenant->id];
    tally->unposted += charge.bytes;
    tally->unposted_behind += charge.behind;
    const int64_t held = llabs(tally->unposted) > llabs(tally->unposted_behind)
                             ? llabs(tally->unposted)
                             : llabs(tally->unposted_behind);
    /* A helper has no ticks, at which it could post the rest. */
    if (thread->is_helper || held >= UNPOSTED_MAX ||
        (tenant->limit != 0 && held >= tenant->limit / 1024)) {
        post(thread, tenant);
    }
}

void tenancy_charge(struct worker *thread, const struct tenant *tenant, const struct keyspace *keys,
                    uint64_t hash, int64_t bytes)
{
    if (tenant != NULL) {
        apply_charge(thread, tenant, charge_for(thread->node->tenancy, keys, hash, bytes));
    }
}

static void note_for_undo(struct node *node, const struct tenant *tenant, uint16_t slot,
                          struct tenant_charge added)
{
    struct journal_charge **first = &node->tenancy->journal_charges[slot];
    for (struct journal_charge *at = *first; at != NULL; at = at->next) {
        if (at->id == tenant->id) {
            add_charge(&at->sum, added);
            return;
        }
    }
    struct journal_charge *charge = malloc(sizeof(*charge));
    if (charge == NULL) {
        tenancy_want_census(node);
        return;
    }
    *charge = (struct journal_charge){.next = *first, .id = tenant->id, .sum = added};
    *first = charge;
}

static void apply_for_call(const struct call *call, const struct tenant *tenant,
                           const struct keyspace *keys, struct tenant_charge charge)
{
    if (keyspace_is_journaled(keys)) {
        note_for_undo(call->worker->node, tenant, keyspace_slot(keys), charge);
    }
    apply_charge(call->worker, tenant, charge);
}

void tenancy_charge_call(const struct call *call, const struct tenant *tenant,
                         const struct keyspace *keys, int64_t bytes)
{
    apply_for_call(call, tenant, keys,
                   charge_for(call->worker->node->tenancy, keys, call->hash, bytes));
}

void tenancy_end_journal(struct node *node, uint16_t slot, bool is_undone)
{
    struct tenancy *tenancy = node->tenancy;
    if (tenancy == NULL || LOAD(tenancy->version) == 0) {
        return; /* the node has never had a tenant */
    }
    while (tenancy->journal_charges[slot] != NULL) {
        struct journal_charge *charge = tenancy->journal_charges[slot];
        tenancy->journal_charges[slot] = charge->next;
        if (is_undone) {
            struct tenant_account *account = &tenancy->accounts[charge->id];
            /* The census may have gone on since the charge, or begun again. */
            const unsigned census_slot = LOAD(tenancy->census_slot);
            if (slot <= census_slot) {
                atomic_fetch_sub(&account->grown_behind,
                                 slot < census_slot ? charge->sum.bytes : charge->sum.behind);
            }
            grow(node, account, -charge->sum.bytes);
        }
        free(charge);
    }
}

void tenancy_post_all(struct worker *thread)
{
    const struct tenants *tenants = thread->tenancy->tenants;
    for (size_t i = 0; i < tenants->count; i++) {
        const struct tenant_tally *tally = &thread->tenancy->tallies[tenants->items[i].id];
        if (tally->unposted != 0 || tally->unposted_behind != 0) {
            post(thread, &tenants->items[i]);
        }
    }
}

/* A census may take seconds, and writes would be refused meanwhile for keys that are gone. */
void tenancy_note_flush(struct worker *thread, int database)
{
    if (thread->tenancy == NULL) {
        return;
    }
    struct tenancy *tenancy = thread->node->tenancy;
    const struct tenants *tenants = thread->tenancy->tenants;
    for (const struct tenant *at = tenants->items; at < tenants->items + tenants->count; at++) {
        if (database == TENANT_ALL_DATABASES || at->database == database) {
            thread->tenancy->tallies[at->id].unposted = -tenancy_size(tenancy, at->id).own;
            post(thread, at);
        }
    }
    atomic_store(&tenancy->was_flushed, true);
    atomic_store(&tenancy->is_urgent, true);
    worker_wake(thread->node->workers[0]);
}

void tenancy_want_census(struct node *node)
{
    if (node->tenancy != NULL && !LOAD(node->tenancy->wants_census)) {
        atomic_store(&node->tenancy->wants_census, true);
    }
}

/* ---- calls ---- */

bool tenancy_has_one_charge(const struct call *call, const struct tenant *tenant)
{
    const struct tenancy *tenancy = call->worker->node->tenancy;
    const struct command *command = call->command;
    if (LOAD(tenancy->census_cursor) != 0 && tenant != NULL &&
        (command->flags & COMMAND_READONLY) == 0 &&
        LOAD(tenancy->census_slot) == keyspace_slot(call->keys)) {
        return false;
    }
    const size_t end = command_keys_end(command, call->argv, call->argc);
    for (size_t i = (size_t)command->first_key; i < end; i = command_key_next(command, i)) {
        if (tenancy_find(call->worker, call->keys, call->argv[i]) != tenant) {
            return false;
        }
    }
    return true;
}

size_t tenancy_absent(const struct call *call, struct keyspace *keys)
{
    const struct command *command = call->command;
    const size_t end = command_keys_end(command, call->argv, call->argc);
    size_t bytes = 0;
    for (size_t i = (size_t)command->first_key; i < end; i = command_key_next(command, i)) {
        const struct object *object = keyspace_find(keys, call->argv[i], key_hash(call->argv[i]));
        bytes += object == NULL ? 0 : object_absent_size(object);
    }
    return bytes;
}

/* Adds the size of each key to its tenant's `mixed`, with that sign. */
static void weigh_keys(const struct call *call, struct keyspace *keys, int sign, bool counts_reads)
{
    const struct command *command = call->command;
    const size_t end = command_keys_end(command, call->argv, call->argc);
    for (size_t i = (size_t)command->first_key; i < end; i = command_key_next(command, i)) {
        const struct bytes key = call->argv[i];
        const struct tenant *tenant = tenancy_find(call->worker, keys, key);
        if (tenant == NULL) {
            continue;
        }
        const uint64_t hash = key_hash(key);
        const struct object *object = keyspace_find(keys, key, hash);
        if (object != NULL) {
            const size_t size =
                object_memory(object) + object_absent_size(object) + TENANCY_KEY_BYTES;
            add_charge(&call->worker->tenancy->tallies[tenant->id].mixed,
                       charge_for(call->worker->node->tenancy, keys, hash, sign * (int64_t)size));
        }
        if (counts_reads) {
            tenancy_count(call->worker, tenant, object != NULL ? TENANT_HITS : TENANT_MISSES, 1);
        }
    }
}

void tenancy_call_mixed(struct call *call, bool counts_reads, void (*run)(struct call *call))
{
    struct tenancy_thread *own = call->worker->tenancy;
    const uint64_t reads = call->hits + call->misses;
    struct keyspace *keys = call->keys;
    weigh_keys(call, keys, -1, false);
    run(call);
    const bool has_read = call->hits + call->misses > reads && call->outcome == CALL_REPLIED;
    weigh_keys(call, keys, 1, counts_reads && has_read);
    for (size_t i = 0; i < own->tenants->count; i++) {
        const struct tenant *tenant = &own->tenants->items[i];
        struct tenant_charge *charge = &own->tallies[tenant->id].mixed;
        if (charge->bytes != 0 || charge->behind != 0) {
            apply_for_call(call, tenant, keys, *charge);
            *charge = (struct tenant_charge){0};
        }
    }
}

/* ---- limits ---- */

static unsigned written_database(unsigned database, const struct command *command,
                                 const struct bytes *argv, size_t argc)
{
    for (size_t i = 1; command->databases == USES_SELECTED_AND_DB && i < argc; i++) {
        uint64_t named = 0;
        if (copy_names_database(argv, i) && parse_uint64(argv[i], &named) &&
            named < DATABASES_MAX) {
            database = (unsigned)named;
        }
    }
    return database;
}

bool tenancy_writes_kept_key(const struct worker *thread, unsigned database,
                             const struct command *command, const struct bytes *argv, size_t argc)
{
    const struct keep_rules rules = worker_keep_rules(thread);
    const size_t end = command_keys_end(command, argv, argc);
    database = written_database(database, command, argv, argc);
    for (size_t i = (size_t)command->first_key; i < end; i = command_key_next(command, i)) {
        if (key_access_may_write(command, i) && keep_rules_keep(&rules, database, argv[i], false)) {
            return true;
        }
    }
    return false;
}

uint64_t tenancy_written(const struct worker *thread, unsigned database,
                         const struct command *command, const struct bytes *argv, size_t argc)
{
    /* The nodes' own commands only store what another slot has. */
    if (thread->tenancy == NULL ||
        (command->flags & (COMMAND_INTERNAL | COMMAND_SCRIPT)) == COMMAND_INTERNAL) {
        return 0;
    }
    const struct tenants *tenants = thread->tenancy->tenants;
    const size_t first = (size_t)command->first_key;
    const size_t end = command_keys_end(command, argv, argc);
    uint64_t written = 0;
    database = written_database(database, command, argv, argc);
    for (size_t i = first; i < end; i = command_key_next(command, i)) {
        const struct tenant *tenant = tenants_find(tenants, database, argv[i]);
        if (tenant != NULL && tenant->limit != 0 && key_access_may_write(command, i)) {
            written |= UINT64_C(1) << (tenant - tenants->items);
        }
    }
    return written;
}

int64_t tenancy_added(const struct worker *thread, const struct tenant *tenant, unsigned database,
                      const struct command *command, const struct bytes *argv, size_t argc)
{
    if ((command->flags & COMMAND_SCRIPT) != 0) {
        return 1; /* only the script knows what it will store */
    }
    if (command->key_step == 1) {
        return (int64_t)arguments_size(argv, argc);
    }
    /* As in MSET, each key has its own value. */
    const size_t step = (size_t)command->key_step;
    const size_t end = command_keys_end(command, argv, argc);
    uint64_t added = 0;
    for (size_t i = (size_t)command->first_key; i < end && i + step <= argc; i += step) {
        if (tenants_find(thread->tenancy->tenants, database, argv[i]) == tenant) {
            added += arguments_size(argv + i, step);
        }
    }
    return (int64_t)added;
}

bool tenancy_admits(const struct worker *thread, const struct tenant *tenant, int64_t added)
{
    const struct keep_rules rules = worker_keep_rules(thread);
    const int64_t beyond = tenancy_own_size(thread, tenant).total + added - tenant->limit;
    if (beyond <= 0 || keep_rules_of_tenant(&rules, tenant) == EVICT_NEVER) {
        return beyond <= 0;
    }
    /* If every key may go, the excess is only at a node that lags, or in a slot that is busy. */
    const bool evicts_any = keep_rules_of_tenant(&rules, tenant) == EVICT_ANY &&
                            !key_groups_keep_any(node_groups(thread->node));
    return added <= tenant->limit &&
           (evicts_any || beyond <= tenant->limit / GAP_SHARE ||
            !LOAD(thread->node->tenancy->accounts[tenant->id].lacks_victims));
}

const char *tenancy_refuse(struct worker *thread, const struct tenant *tenant)
{
    struct tenancy_thread *own = thread->tenancy;
    tenancy_count(thread, tenant, TENANT_REFUSALS, 1);
    tenancy_want_census(thread->node);
    snprintf(own->refusal, sizeof(own->refusal), TENANT_ERROR_PREFIX "'%s'.", tenant->name);
    return own->refusal;
}

const struct tenant *tenancy_find_full(const struct worker *thread, unsigned database,
                                       const struct command *command, const struct bytes *argv,
                                       size_t argc, uint64_t passed)
{
    uint64_t written = tenancy_written(thread, database, command, argv, argc);
    for (; written != 0; written &= written - 1) {
        const struct tenant *tenant = &thread->tenancy->tenants->items[__builtin_ctzll(written)];
        if ((passed & UINT64_C(1) << tenant->id) == 0 &&
            !tenancy_admits(thread, tenant,
                            tenancy_added(thread, tenant, database, command, argv, argc))) {
            return tenant;
        }
    }
    return NULL;
}
