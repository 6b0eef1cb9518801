/*
 * One node's part of a command on an index (cluster_query.h). Before the command's write_part is
 * called, the index has caught up with all answered writes, and is locked for reading. The part's
 * reply then waits until the replicas have acknowledged what the index shows. A worker runs a short
 * part, and a helper any other.
 */
#ifndef TORC_NODE_SEARCH_QUERY_PART_H
#define TORC_NODE_SEARCH_QUERY_PART_H

#include "base/attributes.h"
#include "node/index/entries/index.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct call;
struct object;
struct search_index;

/* The index has not caught up in the time that the coordinator has allowed. */
#define INDEX_BEHIND_ERROR "TRYAGAIN the index is still being built"

/* All is borrowed until write_part returns. */
struct query_part {
    const struct schema *schema;
    const struct index *index; /* NULL if is_behind, and after query_part_visit_hits */
    struct index_scope scope;  /* the slots that this node answers for, and the time */
    struct meter *meter;
    bool is_behind;              /* see catch_up_ms in cluster_query.h */
    struct search_index *source; /* the owner of `index`; also if is_behind */

    /* for query_hits.c */
    struct call *call;
    const struct word_statistics *statistics; /* of the cluster; NULL if scores do not matter */
    bool no_touch;                            /* CLIENT NO-TOUCH */
    bool may_wait;                            /* for a transaction that holds a slot */
};

struct hit_visit {
    const struct query *query;
    struct hit_order order;
    size_t limit; /* as in struct index_search */
    bool reads_keys;
    /* With `reads_keys`, it is called under the slot's lock with the key's value, which matches the
     * hit. Otherwise `object` is NULL. Both are borrowed until return. A failure ends the visit. */
    int (*visit)(void *context, const struct hit *hit, const struct object *object);
    void *context;
};

/* For query_hits.c. Entering catches up again. False: the call is deferred, or has an error reply.
 */
void query_part_leave_index(struct query_part *part);
bool query_part_enter_index(struct query_part *part) TORC_MUST_USE;

/*
 * Searches the index, and visits at least the first `limit` hits, or the k nearest for a KNN query.
 * A key that has changed since it was indexed is judged by its new value. So the hits come in any
 * order, and there may be more than were asked for. Each key comes once.
 *
 * *total counts all matches; for a KNN query, the visited hits. 0, TORC_ENOMEM, TORC_ETOOBIG,
 * TORC_EAGAIN if a slot cannot be read now, or the visitor's failure.
 */
int query_part_visit_hits(struct query_part *part, const struct hit_visit *visit,
                          uint64_t *total) TORC_MUST_USE;

#endif
