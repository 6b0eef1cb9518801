/*
 * A *tenant* is a named set of keys, with a rule for their eviction and a limit: a database, some
 * prefixes in all databases, or some prefixes in one. Each tenant is a setting of the cluster. This
 * module has all the rules: which tenant has a key, which keys are kept, which definitions are
 * valid, and how nodes share a limit. Pure. A `struct tenants` is immutable, so threads share it.
 * NULL means that the cluster has no tenant.
 */
#ifndef TORC_RING_TENANTS_H
#define TORC_RING_TENANTS_H

#include "base/limits.h"
#include "ring/settings/settings.h"
#include "ring/view/key_groups.h"

#define SETTING_TENANT "tenant:"

#define TENANTS_MAX 64         /* a set of tenants is one word */
#define TENANT_PREFIXES_MAX 64 /* of all tenants together; likewise */
#define TENANT_NAME_SIZE_MAX 32
#define TENANT_PREFIX_SIZE_MAX 128
#define TENANT_LIMIT_MIN (64 * 1024) /* a smaller number is a size without its unit */
#define TENANT_LIMIT_MAX (INT64_C(1) << 56)
#define TENANT_WORDS_MAX (2 * (3 + TENANT_PREFIXES_MAX))
#define TENANT_ALL_DATABASES (-1)
#define TENANTS_WHY_SIZE 192

/* Which keys may be evicted. */
enum evictable { EVICT_BY_POLICY, EVICT_ANY, EVICT_EXPIRING, EVICT_NEVER, EVICTABLE_COUNT };

/* What is counted for each tenant. The order is that of the nodes' reports. */
enum tenant_counter { TENANT_HITS, TENANT_MISSES, TENANT_EVICTIONS, TENANT_REFUSALS };
#define TENANT_COUNTERS 4

struct tenant {
    char name[TENANT_NAME_SIZE_MAX + 1];
    uint8_t id; /* below TENANTS_MAX; the same at all nodes, until the tenant is removed */
    int database;
    enum evictable evict;
    int64_t limit; /* bytes of one copy of its keys; 0 = none */
    size_t prefix_count;
    struct bytes prefixes[TENANT_PREFIXES_MAX]; /* borrowed; sorted */
};

/* ---- one definition. After false, `why` has a sentence for the operator ---- */

/* Reads [DB n] [PREFIX text]... [EVICT rule] [LIMIT size]. A keyword may begin with "--", as in a
 * config file. *out borrows from the words. */
bool tenant_read(struct tenant *out, struct bytes name, const struct bytes *words, size_t count,
                 char why[TENANTS_WHY_SIZE]) TORC_MUST_USE;
/* Appends those words, as bytes16 each. Equal tenants have equal words. */
void tenant_write(const struct tenant *tenant, struct buf *out);
/* The reverse of tenant_write. Returns the number of words, or 0 if they are malformed. */
size_t tenant_split(struct bytes written, struct bytes words[TENANT_WORDS_MAX]);

const char *evictable_name(enum evictable evict);
const char *tenant_counter_name(enum tenant_counter counter);

/* ---- all tenants ---- */

#define TENANTS_HEAD 8 /* so many bytes of a key are matched without a branch */

/* Sets of prefixes have a bit for each. Where several prefixes match a key, the lowest bit wins. */
struct tenants {
    _Atomic unsigned references;
    const struct settings *settings; /* retained, for the prefixes */
    uint64_t digest;                 /* of all definitions; never 0 */
    size_t count;
    struct tenant *items; /* sorted by name */
    struct tenants_database {
        uint64_t prefixes;          /* that apply in this database */
        const struct tenant *owner; /* of its other keys; or NULL */
    } databases[DATABASES_MAX];
    const struct tenant *prefix_owners[TENANT_PREFIXES_MAX];
    uint64_t beyond_head;                        /* the prefixes of more than TENANTS_HEAD bytes */
    uint64_t within[TENANT_PREFIX_SIZE_MAX + 1]; /* [n]: the prefixes of at most n bytes */
    uint64_t matches[][256]; /* [i][b]: those that have byte b at position i, or end before it */
};

/* *out has one reference, or is NULL. 0, TORC_ENOMEM or TORC_ECORRUPT. `settings` may be NULL. */
int tenants_create(const struct settings *settings, const struct tenants **out) TORC_MUST_USE;
const struct tenants *tenants_retain(const struct tenants *tenants); /* NULL is allowed */
void tenants_release(const struct tenants *tenants);                 /* likewise */

static inline uint64_t tenants_digest(const struct tenants *tenants)
{
    return tenants == NULL ? 0 : tenants->digest;
}
/* NULL if there is no such tenant. `tenants` may be NULL. */
const struct tenant *tenants_named(const struct tenants *tenants, struct bytes name);

/* For tenants_find: those of the prefixes that also match the key from position `from` on. */
uint64_t tenants_match(const struct tenants *tenants, struct bytes key, size_t from,
                       uint64_t prefixes);

/* The tenant of a key; NULL = none. A prefix in one database wins, then a prefix in all, then a
 * database. Of two prefixes of one kind the longer wins. */
static inline const struct tenant *tenants_find(const struct tenants *tenants, unsigned database,
                                                struct bytes key)
{
    uint64_t prefixes = tenants->databases[database].prefixes;
    if (prefixes != 0 && TORC_LIKELY(key.size >= TENANTS_HEAD)) {
#pragma GCC unroll 8
        for (size_t i = 0; i < TENANTS_HEAD; i++) {
            prefixes &= tenants->matches[i][(uint8_t)key.data[i]];
        }
        if (TORC_UNLIKELY((prefixes & tenants->beyond_head) != 0)) {
            prefixes = tenants_match(tenants, key, TENANTS_HEAD, prefixes);
        }
    } else if (prefixes != 0) {
        prefixes = tenants_match(tenants, key, 0, prefixes);
    }
    if (prefixes == 0) {
        return tenants->databases[database].owner;
    }
    const struct tenant *owner = tenants->prefix_owners[(unsigned)__builtin_ctzll(prefixes)];
    if (owner == NULL) {
        __builtin_unreachable(); /* spares each command a test */
    }
    return owner;
}

/* False if no key of the database can belong to the tenant. */
bool tenants_may_find(const struct tenants *tenants, unsigned database,
                      const struct tenant *tenant);

/* ---- kept keys ---- */

/* All that decides whether a key is *kept*, which means that it must not be evicted. Borrows. */
struct keep_rules {
    const struct key_groups *groups; /* may be NULL */
    const struct tenants *tenants;   /* likewise */
    enum evictable policy;           /* the cluster's; not EVICT_BY_POLICY */
};

/* The rule for a tenant's keys; with NULL, for the keys of no tenant. Not EVICT_BY_POLICY. */
static inline enum evictable keep_rules_of_tenant(const struct keep_rules *rules,
                                                  const struct tenant *tenant)
{
    return tenant == NULL || tenant->evict == EVICT_BY_POLICY ? rules->policy : tenant->evict;
}
/* True if the key is kept: by its key group, or else by its tenant, or else by the policy. */
bool keep_rules_keep(const struct keep_rules *rules, unsigned database, struct bytes key,
                     bool expires);
/* The rule that tenants and policy give to all keys of the database; EVICT_BY_POLICY if the keys
 * have different rules. */
enum evictable keep_rules_of_database(const struct keep_rules *rules, unsigned database);
/* True if every key has the same rule in both databases. */
bool keep_rules_allow_swap(const struct keep_rules *rules, unsigned a, unsigned b);
/* Differs for rules that may keep different keys. Never 0. */
uint64_t keep_rules_digest(const struct keep_rules *rules);

/* ---- changes ---- */

struct tenant_change {
    struct buf edits;           /* see setting_edits_encode; empty if nothing changes */
    const struct tenants *next; /* retained: the tenants afterwards */
};
/* Plans to set a tenant, or with `tenant` NULL to remove the one of that name. The caller calls
 * tenant_change_deinit whatever the result. 0, TORC_ENOMEM, or TORC_EINVAL with `why`. */
int tenant_change_plan(struct tenant_change *out, const struct settings *settings,
                       unsigned databases, struct bytes name, const struct tenant *tenant,
                       char why[TENANTS_WHY_SIZE]) TORC_MUST_USE;
void tenant_change_deinit(struct tenant_change *change);

/* ---- limits. Sizes are bytes of one copy ---- */

/* The sum of the limits of the tenants that never evict. `tenants` may be NULL. */
int64_t tenants_kept_limits(const struct tenants *tenants);
struct node_id;
struct view;
/* The cluster's keys of which this node's part is `node_bytes`, after the loss of the heaviest
 * other node. 0 if it owns nothing. */
int64_t tenants_kept_max(const struct view *view, const struct node_id *id, int64_t node_bytes);

/* A tenant's size, as one node knows it. */
struct tenant_size {
    int64_t total; /* in the cluster */
    int64_t own;   /* in the slots that this node leads */
};
/* The own size that is left if every node evicts its part of what the tenant has beyond the limit.
 */
int64_t tenant_target(int64_t limit, struct tenant_size size);
/* What this node evicts before it adds `added` bytes. At the limit it evicts as much as it adds.
 * Beyond the limit it also evicts down to `target`, which is a recent result of tenant_target. So
 * no node has a quota, and one slot may use the limit. */
int64_t tenant_excess(int64_t limit, int64_t target, struct tenant_size size, int64_t added);

#endif
