/*
 * Commands whose keys are in several slots, as part of a transaction: each is made of commands in
 * one slot.
 *
 *      LMOVE, SMOVE           look at both keys, then take from one and add to the other
 *      LMPOP, BLPOP, ZMPOP    ask each key how much it has, then take from the first that has any
 *      XREAD, XREADGROUP      read each stream on its own: see combine_streams.h
 *      MSETEX                 set each key on its own: see combine_msetex.h
 *      SORT                   read the elements, then the keys that they name: see combine_sort.h
 *      all others             bring the values here (DUMP), execute the command on them, and write
 *                             back what has changed (RESTORE)
 */
#ifndef TORC_NODE_TRANSACTIONS_COMBINE_H
#define TORC_NODE_TRANSACTIONS_COMBINE_H

#include "node/transactions/plan.h"

struct combine;

/* `argv` is borrowed. NULL without memory. */
struct combine *combine_create(const struct plan_origin *origin, const struct command *command,
                               const struct bytes *argv, size_t argc) TORC_MUST_USE;
void combine_destroy(struct combine *combine); /* NULL is allowed */
/* Takes the replies of the last round, and adds the steps of the next one to the plan. PLAN_DONE:
 * the command's reply was appended. PLAN_FAILED: the whole transaction has to end, with this
 * reply. */
enum plan_state combine_next(struct combine *combine, struct worker *thread, struct plan *plan,
                             struct buf *reply) TORC_MUST_USE;

#endif
