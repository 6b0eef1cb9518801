/* What the files of this folder share: the state behind tenancy.watch, and their steps. */
#ifndef TORC_NODE_TENANTS_WATCH_H
#define TORC_NODE_TENANTS_WATCH_H

#include "node/core/tenancy.h"
#include "node/tenants/census.h"

/* What a node tells the others. docs/internals/protocol.md, "Tenants". */
struct tenant_report {
    struct node_id node;
    uint64_t run;           /* see node_run */
    uint64_t digest, epoch; /* of the tenants and the view with which its last census began */
    struct tenant_figures {
        int64_t bytes, grown;
        uint64_t counters[TENANT_COUNTERS];
    } figures[TENANTS_MAX];
};

struct tenant_watch {
    unsigned thread_count; /* constant */

    /* worker 0: the census */
    struct census census;
    bool is_counting;
    uint64_t digest, epoch;                 /* with which the last census began */
    uint64_t counted_digest, counted_epoch; /* the same for the last one that has ended */
    uint64_t began_ms, ended_ms;
    size_t lasting_keys;                /* those without an expiry, when it began */
    int64_t bytes_before;               /* of all the node's keys, when it began */
    int64_t behind_before[TENANTS_MAX]; /* tenant_account.grown_behind when it began */
    int64_t counted[TENANTS_MAX];       /* what the last census has found */

    /* worker 0 */
    struct buf sent; /* the last report */
    uint64_t sent_ms;
    uint64_t sum_anyway_ms; /* when counts of several views are added up; 0 = they are of one */
    bool is_evicting;
    size_t lines_read; /* bytes of config.tenant_lines */
    uint64_t line_due_ms, line_settings_count;

    /* any thread; by id. See find_target in limits.c */
    struct fixed_target {
        _Atomic int64_t bytes;
        _Atomic int64_t limit, total; /* from which it was computed */
        _Atomic uint64_t until_ms;
    } targets[TENANTS_MAX];

    /* lock */
    pthread_mutex_t lock;
    bool has_news; /* a size or a report has changed since the last sum */
    struct tenant_report *reports[NODES_MAX]; /* by peer; NULL = none */
};

/* exchange.c. Sends this node's report if that is due, and adds up those of all nodes. `at_once`:
 * do not wait for the end of the second. Worker 0. */
void tenants_exchange(struct worker *worker, uint64_t now_ms, bool at_once);
/* The sum over the nodes that are up. */
uint64_t tenants_sum_counter(struct worker *worker, unsigned id, enum tenant_counter counter);

/* limits.c. See tenancy.make_room. */
void tenants_make_room(struct worker *thread, unsigned database, const struct command *command,
                       const struct bytes *argv, size_t argc);
/* Evicts this node's part of what tenants have beyond their limits. True if more is due. */
bool tenants_evict_excess(struct worker *worker, uint64_t deadline_us);

/* changes.c. Sets the tenants of the config file, one at a time. Worker 0. */
void tenants_follow_config(struct worker *worker, uint64_t now_ms);

#endif
