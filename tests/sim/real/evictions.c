#include "tests/sim/real/evictions.h"

#include "base/min_max.h"
#include "node/core/tenancy.h"
#include "node/flash/flash_state.h"
#include "node/memory/maintenance.h"
#include "node/resp/request_text.h"
#include "node/store/keys/databases.h"
#include "node/store/keys/observer.h"
#include "tests/sim/real/planted.h"
#include "tests/sim/real/scenario.h"
#include "tests/sim/real/victims.h"

#include <string.h>

#define REACHED_PERCENT 90
#define WINDOW (2 * SECOND)
#define WALK_EVERY (100 * MS) /* a look at every key is slow */
#define COUNT_LAG (250 * MS)  /* of a node's count of its kept keys */
#define OVERHEAD_SHARE 16     /* of the memory of a full node, as system.c models it */
#define GAP_PERCENT 4         /* as in ring/membership/capacity.h */
#define STUBS_PERCENT 75      /* as in node/flash/space.c */
#define SPARE_SHARE 16        /* likewise */

/* How near something is to its limit. */
struct gauge {
    int64_t percent;        /* at the last look */
    uint64_t reached_until; /* it justifies evictions until then */
};

static struct watched {
    const struct process *process; /* whose node may be looked at; NULL = none */
    struct gauge whole;            /* all keys, and what requests have or await */
    struct gauge primary;          /* the primary slots, against their share */
    struct gauge primary_with_loans;
    struct gauge kept; /* kept and new keys of the primary slots, against that share */
    struct period {
        int64_t bytes_least;   /* of all keys */
        int64_t primary_least; /* of those in primary slots */
        int64_t kept_most;     /* of kept_primary */
        uint64_t since;
    } periods[2];         /* of COUNT_LAG: this one and the last */
    int64_t kept_primary; /* at the last look at every key */
    struct gauge file;
} watched[NODE_HOSTS];

static struct gauge tenant_gauges[TENANTS_MAX]; /* by id */
static uint64_t walked_at, evicted_keys;
static enum eviction_cause last_cause;
static bool trusts_causes;

void evictions_trust_causes(void)
{
    trusts_causes = true;
}

uint64_t evictions_count(void)
{
    return evicted_keys;
}

/* ---- measuring. It takes no lock and reads no clock, so it changes no run ---- */

static void set_gauge(struct gauge *gauge, int64_t used, int64_t limit)
{
    gauge->percent = 100 * used / (limit > 0 ? limit : 1);
    if (gauge->percent >= REACHED_PERCENT) {
        gauge->reached_until = world_now() + WINDOW;
    }
}

static bool was_reached(const struct gauge *gauge)
{
    return world_now() < gauge->reached_until;
}

/* NULL while the node starts or stops, and after its end. */
static struct node *node_at(unsigned host)
{
    const struct process *process = watched[host].process;
    return process == NULL || process->ended ? NULL : host_at(host)->node;
}

/* The memory that a full node has for keys. */
static int64_t room_at(unsigned host)
{
    const int64_t limit = (int64_t)atomic_load(&node_at(host)->config.memory_bytes_max);
    const int64_t room = limit - limit / OVERHEAD_SHARE - watched[host].process->heap.holes;
    return room * (100 - GAP_PERCENT) / 100;
}

/* The primary slots' part of `bytes`. */
static int64_t primary_share(const struct node *node, int64_t bytes)
{
    int64_t primary = 0;
    int64_t held = 0;
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        primary += node->slots[i].copy.role == COPY_PRIMARY;
        held += node->slots[i].copy.role != COPY_NONE;
    }
    return held == 0 ? 0 : bytes * primary / held;
}

/* The bytes that the node may take for kept keys of its primary slots. Its count is up to two
 * periods old: it may still have keys that are no longer kept, and knows nothing of new keys. */
static int64_t may_seem_kept(struct watched *at, int64_t bytes, int64_t primary)
{
    struct period *periods = at->periods;
    if (world_now() >= periods[0].since + COUNT_LAG) {
        periods[1] = periods[0];
        periods[0] =
            (struct period){.bytes_least = bytes, .primary_least = primary, .since = world_now()};
    }
    periods[0].bytes_least = min_i64(periods[0].bytes_least, bytes);
    periods[0].primary_least = min_i64(periods[0].primary_least, primary);
    periods[0].kept_most = max_i64(periods[0].kept_most, at->kept_primary);
    const int64_t growth =
        max_i64(bytes - min_i64(periods[0].bytes_least, periods[1].bytes_least),
                primary - min_i64(periods[0].primary_least, periods[1].primary_least));
    return max_i64(periods[0].kept_most, periods[1].kept_most) + growth;
}

static void measure_memory(unsigned host)
{
    struct node *node = node_at(host);
    if (node == NULL || atomic_load(&node->config.memory_bytes_max) == 0) {
        return;
    }
    int64_t all = (int64_t)store_eviction_memory(node->store);
    int64_t primary = all;
    for (const struct slot *slot = node->slots; slot < node->slots + SLOT_COUNT; slot++) {
        size_t bytes = databases_memory(slot->incoming);
        for (struct keyspace *keys = slot_keys(slot); keys != NULL; keys = keyspace_next(keys)) {
            bytes += keyspace_memory(keys) + keyspace_journal_memory(keys);
        }
        all += (int64_t)bytes;
        primary += slot->copy.role == COPY_PRIMARY ? (int64_t)bytes : 0;
    }
    const int64_t indexes = (int64_t)store_derived_memory(node->store);
    primary += indexes * primary / (all + 1);
    int64_t loans = atomic_load(&node->ledger.wanted) + atomic_load(&node->ledger.refused);
    for (enum account account = 0; account < ACCOUNTS; account++) {
        loans += (int64_t)ledger_balance(&node->ledger, account);
    }
    const int64_t share = primary_share(node, room_at(host));
    set_gauge(&watched[host].whole, all + indexes + loans, room_at(host));
    if (share > 0) {
        set_gauge(&watched[host].primary, primary, share);
        set_gauge(&watched[host].primary_with_loans, primary + loans, share);
        set_gauge(&watched[host].kept, may_seem_kept(&watched[host], all, primary) + loans, share);
    }
}

/* What one copy of a slot has. */
struct contents {
    const struct node *node;
    const struct keyspace *keys; /* that are being walked */
    int64_t tenant_bytes[TENANTS_MAX];
    int64_t absent_bytes, stub_bytes;
    int64_t kept_bytes;
};

static void add_object(void *context, const struct object *object)
{
    struct contents *contents = context;
    const int64_t memory = (int64_t)object_memory(object) + TENANCY_KEY_BYTES;
    const int64_t absent = (int64_t)object_absent_size(object);
    contents->absent_bytes += absent;
    contents->stub_bytes += absent > 0 ? memory : 0;

    const struct tenants *tenants = contents->node->tenancy->tenants;
    const struct bytes key = object_key(object);
    const struct keep_rules rules = {node_groups(contents->node), tenants,
                                     node_evictable(contents->node)};
    const bool is_kept =
        keep_rules_keep(&rules, keyspace_number(contents->keys), key, object_expires(object));
    contents->kept_bytes += is_kept ? memory : 0;
    if (tenants == NULL ||
        key_groups_slot(node_groups(contents->node), key) != keyspace_slot(contents->keys)) {
        return;
    }
    const struct tenant *tenant = tenants_find(tenants, keyspace_number(contents->keys), key);
    if (tenant != NULL) {
        contents->tenant_bytes[tenant->id] += memory + absent;
    }
}

static struct contents walk_slot(const struct node *node, unsigned slot)
{
    struct contents contents = {.node = node};
    struct keyspace *keys = slot_keys(&node->slots[slot]);
    for (; keys != NULL; keys = keyspace_next(keys)) {
        contents.keys = keys;
        uint64_t cursor = 0;
        do {
            cursor = keyspace_scan(keys, cursor, 1024, add_object, &contents);
        } while (cursor != 0);
    }
    return contents;
}

static void measure_kept(unsigned host)
{
    const struct node *node = node_at(host);
    if (node == NULL || !scenario.memory_is_limited) {
        return;
    }
    watched[host].kept_primary = 0;
    for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
        if (node->slots[slot].copy.role == COPY_PRIMARY) {
            watched[host].kept_primary += walk_slot(node, slot).kept_bytes;
        }
    }
}

/* A file has three limits: see space_excess. */
static void measure_file(unsigned host)
{
    const struct node *node = node_at(host);
    if (node == NULL || node->flash == NULL || scenario.flash < FLASH_USUAL) {
        return;
    }
    const struct flash_file *file = &node->flash->file;
    int64_t used_pages = 0;
    for (uint32_t page = 0; page < file->page_count; page++) {
        used_pages += atomic_load(&file->counts.pages[page]) != 0;
    }
    int64_t primary = 0;
    int64_t stubs = 0;
    for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
        const struct contents contents = walk_slot(node, slot);
        primary += node->slots[slot].copy.role == COPY_PRIMARY ? contents.absent_bytes : 0;
        stubs += contents.stub_bytes;
    }
    struct gauge *gauge = &watched[host].file;
    const int64_t pages = file->page_count;
    const int64_t share = primary_share(node, pages * (int64_t)flash_page_size(file));
    set_gauge(gauge, stubs, room_at(host) * STUBS_PERCENT / 100);
    set_gauge(gauge, used_pages, pages - FLASH_PAGES_FOR_COLLECTOR - pages / SPARE_SHARE);
    set_gauge(gauge, primary, share * CAPACITY_FLASH_PERCENT / 100);
}

/* Each slot counts with its largest copy, since its primary may be dead. */
static void measure_tenants(const struct tenants *tenants)
{
    int64_t sums[TENANTS_MAX] = {0};
    for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
        int64_t most[TENANTS_MAX] = {0};
        for (unsigned host = 0; host < NODE_HOSTS; host++) {
            if (node_at(host) == NULL) {
                continue;
            }
            const struct contents contents = walk_slot(node_at(host), slot);
            for (size_t id = 0; id < TENANTS_MAX; id++) {
                if (contents.tenant_bytes[id] > most[id]) {
                    sums[id] += contents.tenant_bytes[id] - most[id];
                    most[id] = contents.tenant_bytes[id];
                }
            }
        }
    }
    for (const struct tenant *at = tenants->items; at < tenants->items + tenants->count; at++) {
        if (at->limit != 0) {
            set_gauge(&tenant_gauges[at->id], sums[at->id], at->limit);
        }
    }
}

/* `tenants` may be NULL. */
static void measure_all(const struct tenants *tenants)
{
    for (unsigned host = 0; host < NODE_HOSTS; host++) {
        measure_kept(host);
        measure_memory(host);
        measure_file(host);
    }
    if (tenants != NULL) {
        measure_tenants(tenants);
    }
    walked_at = world_now();
}

int64_t evictions_tenant_percent(const char *name)
{
    const struct tenants *tenants = scenario_any_host()->node->tenancy->tenants;
    measure_tenants(tenants);
    return tenant_gauges[tenants_named(tenants, bytes_of(name))->id].percent;
}

static bool would_reach(const struct gauge *gauge, uint64_t more, int64_t limit)
{
    return limit > 0 && gauge->percent + 100 * (int64_t)more / limit >= REACHED_PERCENT;
}

static bool was_full_at(unsigned host, uint64_t since, uint64_t more)
{
    const struct watched *at = &watched[host];
    measure_memory(host);
    return since < at->whole.reached_until || since < at->primary_with_loans.reached_until ||
           (node_at(host) != NULL && (would_reach(&at->whole, more, room_at(host)) ||
                                      would_reach(&at->primary_with_loans, more,
                                                  primary_share(node_at(host), room_at(host)))));
}

bool evictions_node_was_full(uint64_t since, uint64_t more)
{
    bool was_full = trusts_causes;
    for (unsigned host = 0; host < NODE_HOSTS && !was_full; host++) {
        was_full = was_full_at(host, since, more);
    }
    return was_full;
}

bool evictions_tenant_was_full(uint64_t since)
{
    bool was_full = trusts_causes;
    for (size_t id = 0; id < TENANTS_MAX; id++) {
        was_full = was_full || since < tenant_gauges[id].reached_until;
    }
    return was_full;
}

/* A node decides here what it evicts later, and what it asks its primaries for. */
struct room_plan __real_ledger_plan(struct node *node, bool is_stuck);
REPLACE(struct room_plan, ledger_plan, struct node *node, bool is_stuck)
{
    const unsigned host = host_self()->index;
    watched[host].process = process_self();
    const struct room_plan plan = __real_ledger_plan(node, is_stuck);
    if (world_now() >= walked_at + WALK_EVERY) {
        measure_all(node->tenancy->tenants);
    } else {
        measure_memory(host);
    }
    return plan;
}

static void check_small_refusal(const struct worker *worker, uint16_t slot, size_t size)
{
    const unsigned host = host_self()->index;
    if (!was_reached(&watched[host].kept)) {
        measure_kept(host);
        measure_memory(host);
    }
    if (!was_reached(&watched[host].kept)) {
        victims_check_refusal(worker, slot, size);
    }
}

/* A loan that causes a refusal may begin and end between two plans. */
enum admission __real_memory_admit(struct worker *worker, uint16_t slot, const struct bytes *argv,
                                   size_t argc, uint64_t reserved);
REPLACE(enum admission, memory_admit, struct worker *worker, uint16_t slot,
        const struct bytes *argv, size_t argc, uint64_t reserved)
{
    const enum admission admission = __real_memory_admit(worker, slot, argv, argc, reserved);
    if (admission != ADMITS_ALL) {
        measure_memory(host_self()->index);
    }
    if (admission != ADMITS_ALL && reserved == 0 && !trusts_causes) {
        check_small_refusal(worker, slot, arguments_size(argv, argc));
    }
    return admission;
}

/* A full replica makes its primaries refuse writes, and may have room again before they do. */
bool __real_ledger_is_full(struct node *node);
REPLACE(bool, ledger_is_full, struct node *node)
{
    const unsigned host = host_self()->index;
    const bool is_full = __real_ledger_is_full(node);
    if (is_full && !was_reached(&watched[host].whole)) {
        measure_memory(host);
    }
    return is_full;
}

struct key_limits __real_budget_key_limits(const struct budget *budget);
REPLACE(struct key_limits, budget_key_limits, const struct budget *budget)
{
    struct key_limits limits = __real_budget_key_limits(budget);
    if (is_planted(NEVER_BORROWS)) {
        limits.primary = min_i64(limits.primary, limits.share);
        limits.gap_end = min_i64(limits.gap_end, limits.share);
    }
    return limits;
}

/* Every node calls it before it frees its stores. */
void __real_flash_stop(struct node *node);
REPLACE(void, flash_stop, struct node *node)
{
    watched[host_self()->index].process = NULL;
    __real_flash_stop(node);
}

/* ---- judging ---- */

static bool another_was_full(const struct watched *own)
{
    for (const struct watched *other = watched; other < watched + NODE_HOSTS; other++) {
        if (other != own && was_reached(&other->whole)) {
            return true;
        }
    }
    return false;
}

/* The primary slots borrow free memory, but not for kept keys. Only a count tells which keys those
 * are, so keys that have come since then, or are arriving, may be kept too. */
static bool is_held_to_share(const struct watched *own)
{
    return was_reached(&own->kept);
}

static bool cause_holds(const struct object *victim, const struct tenant *tenant)
{
    const struct watched *own = &watched[host_self()->index];
    const bool has_share = is_held_to_share(own);
    const bool was_full = was_reached(&own->whole) || (has_share && was_reached(&own->primary));
    const bool lacked_room = was_full || (has_share && was_reached(&own->primary_with_loans));
    const bool removes_group = key_groups_step(node_groups(host_self()->node)) == GROUPS_MEASURE;
    switch (last_cause) {
    case EVICTED_FOR_MEMORY: return was_full || removes_group;
    case EVICTED_FOR_REQUEST: return lacked_room;
    case EVICTED_FOR_REPLICA: return another_was_full(own);
    case EVICTED_FOR_TENANT: return tenant != NULL && was_reached(&tenant_gauges[tenant->id]);
    case EVICTED_FOR_FLASH_FILE: return was_reached(&own->file);
    case EVICTED_FOR_SLOW_DISK: return lacked_room && host_self()->node->flash != NULL;
    case EVICTED_FOR_LOST_VALUE: return object_is_lost(victim);
    default: return false;
    }
}

static void check_eviction(const struct worker *worker, const struct keyspace *keys,
                           const struct object *victim)
{
    const struct bytes key = object_key(victim);
    const struct tenant *tenant = tenancy_find(worker, keys, key);
    if (cause_holds(victim, tenant)) {
        return;
    }
    measure_all(worker_keep_rules(worker).tenants);
    if (!cause_holds(victim, tenant)) {
        const struct watched *own = &watched[host_self()->index];
        fail("evictions",
             "%s evicts %.*s with the cause %s. In %% of their limits: the node %ld, its led slots "
             "%ld, their kept and new keys %ld, their flash %ld, the tenant %ld",
             host_self()->name, (int)key.size, key.data, eviction_cause_name(last_cause),
             (long)own->whole.percent, (long)own->primary.percent, (long)own->kept.percent,
             (long)own->file.percent, tenant == NULL ? 0 : (long)tenant_gauges[tenant->id].percent);
    }
}

/* A node counts a key just before it deletes it. lower_limits.c judges what a load evicts. */
void __real_eviction_cause_count(enum eviction_cause cause, struct worker_stats *stats,
                                 uint64_t keys);
REPLACE(void, eviction_cause_count, enum eviction_cause cause, struct worker_stats *stats,
        uint64_t keys)
{
    last_cause = cause;
    evicted_keys += keys;
    __real_eviction_cause_count(cause, stats, keys);
}

void __real_maintenance_delete(struct worker *worker, struct slot *slot, struct keyspace *keys,
                               const struct object *object, enum event_class why);
REPLACE(void, maintenance_delete, struct worker *worker, struct slot *slot, struct keyspace *keys,
        const struct object *object, enum event_class why)
{
    if (why == EVENT_EVICTED && !trusts_causes) {
        check_eviction(worker, keys, object);
        victims_check_choice(worker, keys, object, last_cause);
    }
    __real_maintenance_delete(worker, slot, keys, object, why);
}

static void check_refusal(const struct worker *thread, const struct tenant *tenant)
{
    const struct gauge *gauge = &tenant_gauges[tenant->id];
    if (!was_reached(gauge)) {
        measure_tenants(thread->tenancy->tenants);
    }
    if (!was_reached(gauge)) {
        fail("evictions", "%s refuses a write to the tenant %s, which has %ld %% of its limit",
             host_self()->name, tenant->name, (long)gauge->percent);
    }
}

const char *__real_tenancy_refuse(struct worker *thread, const struct tenant *tenant);
REPLACE(const char *, tenancy_refuse, struct worker *thread, const struct tenant *tenant)
{
    if (!trusts_causes) {
        check_refusal(thread, tenant);
    }
    return __real_tenancy_refuse(thread, tenant);
}

const char *evictions_draw_policy(void)
{
    static const char *const policies[] = {"s3fifo", "s3fifo", "hit-density", "lru"};
    return policies[draw_index(COUNT_OF(policies))];
}
