/*
 * Executes a command whose keys are in several slots, inside a transaction, by breaking it into
 * commands that each use one slot.
 *
 *      LMOVE, SMOVE           check both keys, then remove from one and add to the other
 *      COPY, RENAME           fetch the value, then write it: see combine_copy.h
 *      LMPOP, BLPOP, ZMPOP    ask for each key's length, then pop from the first nonempty key
 *      XREAD, XREADGROUP      read each stream on its own: see combine_streams.h
 *      MSETEX                 set each key on its own: see combine_msetex.h
 *      JSON.MGET, JSON.MSET   one command for each slot: see combine_json.h
 *      SORT                   read the elements, then the keys that they name: see combine_sort.h
 *      all others             bring the values together, execute the command there, and write back
 *                             what has changed: see combine_values.h
 */
#ifndef TORC_NODE_TRANSACTIONS_PLAN_COMBINE_H
#define TORC_NODE_TRANSACTIONS_PLAN_COMBINE_H

#include "node/transactions/plan/transaction_plan.h"

struct combine;

/* `argv` is borrowed. NULL without memory. */
struct combine *combine_create(const struct plan_origin *origin, const struct command *command,
                               const struct bytes *argv, size_t argc) TORC_MUST_USE;
void combine_destroy(struct combine *combine); /* NULL is allowed */
/* The bytes of its lists of keys and elements, without their values. */
size_t combine_memory(const struct combine *combine);
/* True if the present round executes a command in the slot of a large input. */
bool combine_is_at_input(const struct combine *combine);
/* Consumes the replies of the previous round, and adds the steps of the next round to the plan.
 * PLAN_DONE: the command's reply was appended to `reply`. PLAN_FAILED: the whole transaction must
 * be aborted, and `reply` has the error. */
enum plan_state combine_next(struct combine *combine, struct worker *thread, struct plan *plan,
                             struct buf *reply) TORC_MUST_USE;

#endif
