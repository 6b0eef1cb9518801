/*
 * A script in a transaction over several slots: see core/replay.h. Each command that it wants is a
 * plan of its own. Where the script takes long, a helper executes it.
 */
#ifndef TORC_NODE_TRANSACTIONS_SCRIPT_STEPS_H
#define TORC_NODE_TRANSACTIONS_SCRIPT_STEPS_H

#include "node/transactions/plan.h"

struct script_steps;

/* `argv`: the script's command; borrowed. NULL without memory. */
struct script_steps *script_steps_create(const struct plan_origin *origin, const struct bytes *argv,
                                         size_t argc) TORC_MUST_USE;
void script_steps_destroy(struct script_steps *script); /* NULL is allowed */
/* As plan_next. PLAN_DONE: the script's reply was appended. */
enum plan_state script_steps_next(struct script_steps *script, struct worker *thread,
                                  struct buf *reply) TORC_MUST_USE;
struct step *script_steps_steps(const struct script_steps *script);
/* As plan_is_last_round. */
bool script_steps_are_last(const struct script_steps *script);
uint16_t script_steps_database(const struct script_steps *script);

#endif
