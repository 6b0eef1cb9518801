/*
 * COPY, RENAME and RENAMENX between two slots, inside a transaction. The source's dump is written
 * to the destination as it is (write_back.h).
 *
 *      fetch the dump ──► write the destination ──► delete the source of a rename
 *
 * A command that must not replace its destination first asks for the size of the source. A large
 * source is fetched only if the destination is free. For a small one that is not worth a round
 * trip, and the write finds it out.
 */
#ifndef TORC_NODE_TRANSACTIONS_PLAN_COMBINE_COPY_H
#define TORC_NODE_TRANSACTIONS_PLAN_COMBINE_COPY_H

#include "node/requests/commands/copy_options.h"
#include "node/transactions/plan/transaction_plan.h"

struct call;

/* All is zero before the first round. */
struct combined_copy {
    enum {
        COPY_STEP_NONE,
        COPY_STEP_SOURCE, /* its expiry; and its dump if the command replaces, or else its size */
        COPY_STEP_DESTINATION, /* whether it exists */
        COPY_STEP_DUMP,
        COPY_STEP_WRITE,
        COPY_STEP_DELETE,
    } awaited;
    struct copy_options options;
    int64_t expire_at_ms; /* of the source; 0 or less: never */
    struct buf dump;
};

bool combine_copy_handles(const struct command *command);
void combine_copy_deinit(struct combined_copy *copy);
/* Like combine_next. `call` has the client's command, the calling thread and the reply. */
enum plan_state combine_copy_next(struct combined_copy *copy, struct call *call,
                                  struct plan *plan) TORC_MUST_USE;

#endif
