/*
 * What commands and eviction must know of tenants (ring/settings/tenants.h): the rules in force,
 * and each tenant's size and counters. node/tenants/ owns this state, and keeps the sizes true: see
 * its README. Without tenants worker->tenancy is NULL, and a command pays only for that test.
 *
 *      a change of a key ──► the thread's `unposted` ──► `grown` ──┬─► + own_base   = own size
 *                                                                  └─► + total_base = total size
 */
#ifndef TORC_NODE_CORE_TENANCY_H
#define TORC_NODE_CORE_TENANCY_H

#include "node/commands/call.h"
#include "node/core/worker.h"
#include "node/store/keys/compress.h"
#include "ring/settings/tenants.h"

#define TENANCY_KEY_BYTES 12 /* about what a key takes in its table */
#define TENANT_ERROR_PREFIX "OOM command not allowed when used memory > the limit of the tenant "

/* Of the tenant with one id. Any thread. */
struct tenant_account {
    _Atomic int64_t grown;        /* bytes that primary slots have gained since the node started */
    _Atomic int64_t grown_behind; /* the part in keys that the census had passed */
    _Atomic int64_t own_base, total_base;
    _Atomic int64_t reported;    /* `grown`, as the other nodes last heard it */
    _Atomic int64_t report_step; /* they must hear of so much growth at once; 0 = never */
    _Atomic bool lacks_victims;  /* the last search found none of its keys to evict */
    _Atomic uint64_t counted_before[TENANT_COUNTERS]; /* for former tenants with this id */
};

/* A change of a tenant's size. */
struct tenant_charge {
    int64_t bytes;
    int64_t behind; /* the part in keys that the census has passed */
};

/* Each thread writes only its own. */
struct tenancy_thread {
    const struct tenants *tenants; /* retained; changes only in worker_begin */
    uint64_t version;
    struct tenant_tally {
        _Atomic uint64_t counters[TENANT_COUNTERS]; /* any thread may read them */
        int64_t unposted, unposted_behind;
        struct tenant_charge mixed; /* during tenancy_call_mixed; else zero */
        struct evictor *evictor;    /* NULL until needed */
    } tallies[TENANTS_MAX];
    const struct tenant *found_full; /* by the last write_check */
    char refusal[128];
};

struct tenancy {
    /* constant */
    struct tenant_watch *watch; /* see tenants/watch.h */
    /* Evicts for a command that adds data, if its tenants are at their limits. No slot lock may be
     * held. */
    void (*make_room)(struct worker *thread, unsigned database, const struct command *command,
                      const struct bytes *argv, size_t argc);

    const struct tenants *tenants; /* node->view_lock; retained */

    /* any thread */
    _Atomic uint64_t version;       /* grows with each change of `tenants` */
    _Atomic unsigned rules_in_use;  /* a bit for each enum evictable that a tenant has */
    _Atomic uint64_t near_limit;    /* a bit for each id; other tenants need no look at a write */
    _Atomic uint64_t summed_digest; /* of the tenants for which the total sizes were added up */
    _Atomic unsigned census_slot;   /* the census has passed the slots before it */
    _Atomic uint64_t census_cursor; /* and the keys before it in that slot: see databases.h */
    _Atomic bool wants_census;      /* keys have changed, and no tenant was charged */
    _Atomic bool was_flushed;       /* the census must begin again */
    _Atomic bool is_urgent;         /* worker 0 should tick at once */
    _Atomic int64_t kept_primary, kept_copied; /* bytes of kept keys, by the last census */
    _Atomic uint64_t census_bytes;             /* of all the node's keys, when that census began */
    _Atomic bool has_kept_bytes;               /* the last three are set */
    _Atomic bool has_census;                   /* one has ended since there have been tenants */
    struct tenant_account accounts[TENANTS_MAX];

    /* each under its slot's lock; owned. The charges since the slot's undo journal began */
    struct journal_charge *journal_charges[SLOT_COUNT];

    struct tenancy_thread threads[]; /* workers, then helpers */
};

/* ---- the rules ---- */

/* Puts the tenants of these settings in force. Control thread. */
void tenancy_follow_settings(struct node *node, const struct settings *settings);
/* The tenants in force, retained; or NULL. Any thread. */
const struct tenants *tenancy_tenants(struct node *node);
/* Sets thread->tenancy. For worker_begin. */
void tenancy_begin(struct worker *thread);

/* False if the tenants have changed since then. A client may already rely on the new ones. */
static inline bool tenancy_is_current(const struct worker *thread)
{
    const struct tenancy *tenancy = thread->node->tenancy;
    return tenancy == NULL ||
           tenancy->threads[thread->index].version == atomic_load(&tenancy->version);
}

/* What --eviction allows. Any thread. */
enum evictable node_evictable(const struct node *node);
/* True if --eviction or a tenant allows evicting keys without an expiry. Any thread. */
bool node_may_evict_lasting_keys(const struct node *node);
/* The policy that orders the keys that may be evicted. Tenants evict even if --eviction is not in
 * effect. Keys then record the time of their last use, so the order is LRU. */
enum eviction_policy node_eviction_order(const struct node *node);
/* True if a tenant has a rule that keeps keys. Any thread. */
static inline bool tenancy_keeps_keys(const struct node *node)
{
    return node->tenancy != NULL && (atomic_load(&node->tenancy->rules_in_use) &
                                     (1u << EVICT_EXPIRING | 1u << EVICT_NEVER)) != 0;
}
/* Borrowed until the thread's next worker_begin. */
static inline struct keep_rules worker_keep_rules(const struct worker *thread)
{
    return (struct keep_rules){node_groups(thread->node),
                               thread->tenancy == NULL ? NULL : thread->tenancy->tenants,
                               node_evictable(thread->node)};
}

/* The tenant of a key in that keyspace; NULL = none. */
const struct tenant *tenancy_find(const struct worker *thread, const struct keyspace *keys,
                                  struct bytes key);

/* ---- sizes and counters. `tenant` is of thread->tenancy ---- */

/* What the keys count for their tenants, without values on flash. Charges and the census must weigh
 * a key alike, or a tenant would evict more than its excess. */
static inline size_t tenancy_memory(const struct keyspace *keys)
{
    return keyspace_even_memory(keys, TENANCY_KEY_BYTES);
}

/* Adds to the size of a tenant, which may be NULL, for a change of the key with that hash. This
 * node leads the slot, and holds its lock. */
void tenancy_charge(struct worker *thread, const struct tenant *tenant, const struct keyspace *keys,
                    uint64_t hash, int64_t bytes);
/* The same for what a call has changed in `keys`. If they have an undo journal, the charge is noted
 * until tenancy_end_journal. */
void tenancy_charge_call(const struct call *call, const struct tenant *tenant,
                         const struct keyspace *keys, int64_t bytes);
/* Call it when the slot's undo journal ends. An undo takes the charges back. Any thread, also
 * without tenants; slot lock held. */
void tenancy_end_journal(struct node *node, uint16_t slot, bool is_undone);
/* Makes all of the thread's charges known to the other threads. */
void tenancy_post_all(struct worker *thread);
/* After a flush of the database, or of TENANT_ALL_DATABASES, in all primary slots. */
void tenancy_note_flush(struct worker *thread, int database);
/* For other changes of many keys at once. Any thread. */
void tenancy_want_census(struct node *node);
/* Updates `near_limit` for the tenant. Any thread. */
void tenancy_review(struct tenancy *tenancy, const struct tenant *tenant);

/* Any thread. */
struct tenant_size tenancy_size(const struct tenancy *tenancy, unsigned id);
uint64_t tenancy_counter(const struct node *node, unsigned id, enum tenant_counter counter);

static inline void tenancy_count(struct worker *thread, const struct tenant *tenant,
                                 enum tenant_counter counter, uint64_t amount)
{
    stat_add(&thread->tenancy->tallies[tenant->id].counters[counter], amount);
}

/* True if what the call changes can be charged at once, to the tenant of its first key. Keys of
 * several tenants are weighed one by one, since RENAME may move a value between two of them. So are
 * the keys of a slot that the census has passed in part. */
bool tenancy_has_one_charge(const struct call *call, const struct tenant *tenant);
/* Calls `run`, and charges each key's change to its own tenant. Only for handler_call.h. */
void tenancy_call_mixed(struct call *call, bool counts_reads, void (*run)(struct call *call));

/* The bytes of the call's keys that are only on flash. The slot's own count would not do: it
 * includes the stubs in an undo journal. */
size_t tenancy_absent(const struct call *call, struct keyspace *keys);

/* Changes by as much as the call's tenant does. Values count wherever they are, or a tenant could
 * push all others off the flash. */
static inline size_t tenancy_weigh(const struct call *call, struct keyspace *keys)
{
    const bool has_flash = call->worker->node->flash != NULL;
    return (TORC_UNLIKELY(has_flash) ? tenancy_absent(call, keys) : 0) + tenancy_memory(keys);
}

/* ---- limits ---- */

/* False if no tenant's limit matters to a write. Large writes run on helpers. */
static inline bool tenancy_is_tight(const struct worker *thread)
{
    return TORC_UNLIKELY(thread->tenancy != NULL) &&
           (atomic_load_explicit(&thread->node->tenancy->near_limit, memory_order_relaxed) != 0 ||
            thread->is_helper);
}
/* See tenancy.make_room. */
static inline void tenancy_make_room(struct worker *thread, unsigned database,
                                     const struct command *command, const struct bytes *argv,
                                     size_t argc)
{
    if (tenancy_is_tight(thread)) {
        thread->node->tenancy->make_room(thread, database, command, argv, argc);
    }
}
/* The tenants with a limit to whose keys the command may write, as a bit for each index into
 * tenants.items. */
uint64_t tenancy_written(const struct worker *thread, unsigned database,
                         const struct command *command, const struct bytes *argv, size_t argc);
/* True if the command may write to a key that is kept, or would be without an expiry. */
bool tenancy_writes_kept_key(const struct worker *thread, unsigned database,
                             const struct command *command, const struct bytes *argv, size_t argc);
/* The tenant's size, with what this thread has not posted yet. */
struct tenant_size tenancy_own_size(const struct worker *thread, const struct tenant *tenant);
/* The bytes that the command would add to the tenant, as far as its arguments tell. */
int64_t tenancy_added(const struct worker *thread, const struct tenant *tenant, unsigned database,
                      const struct command *command, const struct bytes *argv, size_t argc);
/* False if a write of so many bytes must be refused. */
bool tenancy_admits(const struct worker *thread, const struct tenant *tenant, int64_t added);
/* Counts a refusal, and returns its error, which is borrowed until the thread's next one. */
const char *tenancy_refuse(struct worker *thread, const struct tenant *tenant) TORC_MUST_USE;
/* The first tenant that does not admit the command; or NULL. `passed` has a bit for the id of each
 * tenant that is not asked. */
const struct tenant *tenancy_find_full(const struct worker *thread, unsigned database,
                                       const struct command *command, const struct bytes *argv,
                                       size_t argc, uint64_t passed);

#endif
