/*
 * Runs a script inside a transaction over several slots: see scripts/cross_script.h. The script's
 * calls are collected into rounds. Each round is a nested plan, and the script is suspended while
 * that plan runs.
 */
#ifndef TORC_NODE_TRANSACTIONS_PLAN_SCRIPT_STEPS_H
#define TORC_NODE_TRANSACTIONS_PLAN_SCRIPT_STEPS_H

#include "node/transactions/plan/transaction_plan.h"

struct script_steps;

/* `argv`: the script's command; borrowed. NULL without memory. */
struct script_steps *script_steps_create(const struct plan_origin *origin, const struct bytes *argv,
                                         size_t argc) TORC_MUST_USE;
/* Abandons the script if it is suspended. `thread` is the calling thread. `script` may be NULL. */
void script_steps_destroy(struct script_steps *script, struct worker *thread);
/* As plan_next. PLAN_DONE: the script's reply was appended. */
enum plan_state script_steps_next(struct script_steps *script, struct worker *thread,
                                  struct buf *reply) TORC_MUST_USE;
/* After PLAN_AGAIN: how cautious the next attempt must be. */
enum script_caution script_steps_caution(const struct script_steps *script);
/* The plan of the present round; NULL = none. */
const struct plan *script_steps_round(const struct script_steps *script);
/* True if no round is expected after this one. */
bool script_steps_are_last(const struct script_steps *script);
/* Roughly how many bytes the script's writes take in the slots. */
uint64_t script_steps_written_bytes(const struct script_steps *script);

#endif
