/*
 * How one search answers a query on one index. There are three stages:
 *
 *  1. Words, tags and patterns become sets of the index's terms. No pattern is cut short.
 *  2. The index lists *candidates*: entries among which all matches are. For an AND, these are the
 *     entries of its rarest child. So a search costs what its most selective clause costs.
 *  3. Each candidate is tested against the whole query, from its own entry: see match.h.
 *
 * A failure is kept in `error`, and makes all later work end at once. One thread uses a plan, while
 * the index does not change. Internal to node/index/entries. Pure.
 */
#ifndef TORC_NODE_INDEX_ENTRIES_SEARCH_PLAN_H
#define TORC_NODE_INDEX_ENTRIES_SEARCH_PLAN_H

#include "base/buf.h"
#include "base/codec.h"
#include "base/error.h"
#include "node/index/entries/index_state.h"
#include "node/index/query/query.h"

#define PLAN_EVERYTHING UINT64_MAX /* as an estimate: each entry of the scope is a candidate */

/* The terms of one field that a clause accepts. */
struct term_set {
    uint32_t field;
    size_t first, count; /* in plan->terms */
};

/* What the plan knows about one node of the query. */
struct clause {
    uint64_t estimate; /* at least the number of its candidates */
    bool is_exact;     /* all its candidates match */
    bool has_terms;    /* a tag, a word, or an OR of tags of one field: `first` has its term sets */
    bool is_measured;  /* a vector range whose entries are known: `first` has its neighbours */
    bool adds_score;   /* it is or contains a word that is not below a NOT */
    uint32_t word;     /* such a word's position in struct word_statistics */
    size_t first, count;
};

struct search_plan {
    const struct index *index;
    const struct query *query;
    struct index_scope scope;
    struct meter *meter;
    int error;

    struct clause *clauses; /* by the number of the query's node */
    uint32_t word_count;    /* of the words that add to the score */
    struct buf term_sets;   /* struct term_set */
    struct buf terms;       /* uint64_t numbers of terms, ascending in each set */
    struct buf neighbours;  /* struct vector_neighbour, by entry for each vector range */
    struct buf ranges;      /* const struct query_node *: the query's vector ranges */
    struct buf candidates;  /* uint32_t numbers of entries, ascending */
    struct buf scratch;     /* for the phrase that is being tested */
};

/* Stage 1. Call search_plan_deinit also after a failure. */
void search_plan_init(struct search_plan *plan, const struct index *index,
                      const struct query *query, struct index_scope scope, struct meter *meter);
void search_plan_deinit(struct search_plan *plan);

/* Stage 2: fills `candidates` for a node of the query. True if all of them match the node. They may
 * lie outside the scope. */
bool plan_list_candidates(struct search_plan *plan, const struct query_node *node);

/* A vector_search's `admits`, whose context is the plan: is the entry in the scope? */
bool plan_admits(void *context, uint32_t number);
/* The entry's distance in a vector range, once candidates are listed. NaN outside the range. */
double plan_distance(const struct search_plan *plan, const struct query_node *range,
                     uint32_t number);
/* The codes of the numbers in a range. */
struct key_range plan_codes_of_range(const struct query_range *range);

/* Keeps the first error. `result` may be 0. */
static inline void plan_note(struct search_plan *plan, int result)
{
    plan->error = plan->error == 0 ? result : plan->error;
}

/* False if the search has to end. */
static inline bool plan_spend(struct search_plan *plan, uint64_t steps)
{
    if (TORC_UNLIKELY(!meter_spend(plan->meter, steps))) {
        plan_note(plan, TORC_ETOOBIG);
    }
    return plan->error == 0;
}

/* For arrays in buffers, whose memory is aligned for any item. */
#define PLAN_ITEMS(buf, type) ((type *)(void *)(buf)->data)
#define PLAN_COUNT(buf, type) (buf_size(buf) / sizeof(type))

static inline void plan_append(struct search_plan *plan, struct buf *buf, const void *item,
                               size_t size)
{
    if (TORC_UNLIKELY(buf_room(buf) < size) && !meter_reserve(plan->meter, buf_size(buf))) {
        plan_note(plan, TORC_ETOOBIG); /* the buffer would double */
        return;
    }
    write_fixed(buf, item, size);
    if (TORC_UNLIKELY(buf->failed)) {
        plan_note(plan, TORC_ENOMEM);
    }
}

#endif
