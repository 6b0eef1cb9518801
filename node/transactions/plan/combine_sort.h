/*
 * SORT whose destination or patterns reach other slots, as part of a transaction. It needs up to
 * four rounds: the elements, their weights, the values for the elements that LIMIT selects, and
 * STORE.
 */
#ifndef TORC_NODE_TRANSACTIONS_PLAN_COMBINE_SORT_H
#define TORC_NODE_TRANSACTIONS_PLAN_COMBINE_SORT_H

#include "node/commands/key/sorting.h"
#include "node/transactions/plan/transaction_plan.h"

/* Zeroed before the first round. */
struct combined_sort {
    enum { SORT_START, SORT_ELEMENTS, SORT_WEIGHTS, SORT_VALUES, SORT_STORED } awaited;
    struct sorting sorting;
    struct buf elements; /* the reply of the first round; the sorted items point into it */
    struct buf dump;     /* the list for STORE, serialized; borrowed by the step that stores it */
};

void combine_sort_deinit(struct combined_sort *sort);
/* Like combine_next. `call` supplies the arguments, the worker, a scratch keyspace and the reply
 * writer. */
enum plan_state combine_sort_next(struct combined_sort *sort, struct call *call,
                                  struct plan *plan) TORC_MUST_USE;

#endif
