/*
 * Tallies the commands of a transaction over slots by their replies. The steps cannot: a command
 * may be divided among several, or be made of others. Pure.
 */
#ifndef TORC_NODE_TRANSACTIONS_PLAN_TALLY_H
#define TORC_NODE_TRANSACTIONS_PLAN_TALLY_H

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
    bool is_round; /* of a script, which tallies its calls itself: only errors are left */
    struct bytes reply;
};

void plan_tally(struct call_tally *tally, const struct command_table *commands,
                const struct finished_plan *plan);

#endif
