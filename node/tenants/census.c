#include "node/tenants/census.h"

#include "node/core/tenancy.h"
#include "node/store/keys/databases.h"
#include "node/store/keys/on_flash.h"
#include "node/store/table/object.h"

#define STEP_KEYS 32 /* their memory is prefetched together */

struct step {
    struct census *census;
    const struct keep_rules *rules;
    unsigned database;
    const struct copy *copy;
    bool leads;
    size_t looked;
};

/* `bytes` are in memory, and `charged` count for the tenant. */
static void add(const struct step *step, const struct tenant *tenant, bool is_kept, size_t bytes,
                size_t charged)
{
    struct census *census = step->census;
    /* In a hand-over, the new primary counts the slot. */
    if (tenant != NULL && step->leads && !step->copy->acting) {
        census->primary[tenant->id] += (int64_t)charged;
    }
    *(step->leads ? &census->kept_primary : &census->kept_copied) += is_kept ? (int64_t)bytes : 0;
}

static void prefetch_object(void *context, const struct object *object)
{
    (void)context;
    __builtin_prefetch(object);
}

/* The tenant for which the key counts; or NULL. A key that a group moves is in two slots, and
 * counts in the one to which it is routed. */
static const struct tenant *find_tenant(const struct step *step, struct bytes key)
{
    const struct keep_rules *rules = step->rules;
    if (rules->tenants == NULL || (key_groups_double_keys(rules->groups) &&
                                   key_groups_slot(rules->groups, key) != step->copy->index)) {
        return NULL;
    }
    return tenants_find(rules->tenants, step->database, key);
}

static void count_object(void *context, const struct object *object)
{
    struct step *step = context;
    const struct bytes key = object_key(object);
    const size_t memory = object_memory(object);
    const bool is_kept = keep_rules_keep(step->rules, step->database, key, object_expires(object));
    /* A kept value that is still compressed will be expanded. */
    const size_t more = is_kept && step->census->may_be_compressed
                            ? object_plain_memory(object) - memory
                            : object_absent_size(object);
    step->looked++;
    add(step, find_tenant(step, key), is_kept, memory + TENANCY_KEY_BYTES,
        memory + TENANCY_KEY_BYTES + more);
}

size_t census_step(struct census *census, const struct keep_rules *rules, struct slot *slot,
                   size_t absent)
{
    uint64_t place = 0;
    struct keyspace *keys = databases_at(slot_keys(slot), census->cursor, &place);
    if (keys == NULL) {
        census->cursor = 0;
        return 0;
    }
    if (slot->copy.epoch > census->newest_epoch) {
        census->newest_epoch = slot->copy.epoch;
    }
    struct step step = {.census = census,
                        .rules = rules,
                        .database = keyspace_number(keys),
                        .copy = &slot->copy,
                        .leads = slot->copy.role == COPY_PRIMARY};
    const struct tenants_database database = rules->tenants == NULL
                                                 ? (struct tenants_database){0}
                                                 : rules->tenants->databases[step.database];
    const enum evictable rule = keep_rules_of_tenant(rules, database.owner);
    /* Flash counts by slot, so only the keys tell which of several databases has the bytes. */
    const bool shares_flash = absent > 0 && database.owner != NULL && step.leads &&
                              keyspace_count(keys) != databases_count(slot_keys(slot));
    const bool has_doubles = database.owner != NULL && key_groups_double_keys(rules->groups);
    uint64_t next = 0;
    if (database.prefixes == 0 && !shares_flash && !has_doubles && rule != EVICT_EXPIRING &&
        !(rule == EVICT_NEVER && census->may_be_compressed) &&
        !key_groups_use_slot(rules->groups, slot->copy.index, true)) {
        add(&step, database.owner, rule == EVICT_NEVER, keyspace_memory(keys),
            keyspace_count(keys) == 0 ? 0 : tenancy_memory(keys) + absent);
    } else {
        (void)keyspace_scan(keys, place, STEP_KEYS, prefetch_object, NULL);
        next = keyspace_scan(keys, place, STEP_KEYS, count_object, &step);
    }
    census->cursor = databases_cursor(keys, next);
    return step.looked;
}
