/*
 * Executes a command that needs the values of several slots at once, such as SINTER or BITOP. It
 * brings the values together in a scratch keyspace, runs the command's own handler there, and
 * writes back what has changed (write_back.h). Of a key that the command only replaces, it asks no
 * more than whether it exists.
 *
 * The inputs of one slot are small or large together.
 *
 *      the inputs                       the rounds before the write-back
 *      are small in every slot          fetch them, and execute at the coordinator
 *      are all in one slot              execute in that slot
 *      are large in one slot            fetch the small ones; execute in that slot
 *      are large in several slots       fetch the small ones; fetch the large ones, except in the
 *                                       slot that has most; execute in that slot
 *      the same, with a far smaller     fetch the small ones and the bound; narrow each large one
 *      bound                            in its slot; execute at the coordinator
 *
 * All but the first need TRAIT_COMBINES: see large_inputs.h. Without it, and after
 * plan_fall_back_to_copies, every input counts as small.
 */
#ifndef TORC_NODE_TRANSACTIONS_PLAN_COMBINE_VALUES_H
#define TORC_NODE_TRANSACTIONS_PLAN_COMBINE_VALUES_H

#include "node/transactions/plan/scratch.h"
#include "node/transactions/plan/transaction_plan.h"

/* Before the first round, all is zero except `leaves_inputs`. */
struct combined_values {
    enum { VALUES_START, VALUES_FETCHED, VALUES_NARROWED, VALUES_COMBINED, VALUES_WRITTEN } awaited;
    struct named_key *keys; /* in the order of the arguments */
    size_t key_count;
    bool leaves_inputs; /* large inputs may stay in their slot */
    struct buf answer;  /* the reply, saved during the write-back */
};

/* The client's command; borrowed. */
struct values_request {
    const struct command *command;
    const struct bytes *argv;
    size_t argc;
    struct scratch scratch; /* of the calling thread */
};

void combine_values_deinit(struct combined_values *values);
/* The bytes of its list of keys, without their values. */
size_t combine_values_memory(const struct combined_values *values);
/* Like combine_next. */
enum plan_state combine_values_next(struct combined_values *values,
                                    const struct values_request *request, struct plan *plan,
                                    struct buf *reply) TORC_MUST_USE;

#endif
