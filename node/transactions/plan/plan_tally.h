/*
 * Counts the calls and errors of a transaction over several slots, for INFO commandstats. They are
 * counted from the final replies and not in the steps, because a command may be split over several
 * steps, or be replaced by other commands. Pure.
 */
#ifndef TORC_NODE_TRANSACTIONS_PLAN_PLAN_TALLY_H
#define TORC_NODE_TRANSACTIONS_PLAN_PLAN_TALLY_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>

struct call_tally;
struct command_table;

/* A plan that is done. */
struct finished_plan {
    const struct bytes *argv;
    size_t argc;
    bool is_batch;
    bool is_round; /* a round of a script, which counts its own calls: count only errors */
    struct bytes reply;
};

void plan_tally(struct call_tally *tally, const struct command_table *commands,
                const struct finished_plan *plan);

#endif
