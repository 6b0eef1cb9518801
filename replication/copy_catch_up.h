/*
 * Partial resynchronization: a copy that is only behind gets the effects that it has missed,
 * instead of a refill. Each copy of a large slot keeps a history of its latest effects
 * (effect_history.h). Followers do too, since any of them may become the primary. Pure; the caller
 * holds the slot's lock.
 *
 *      sender                                   receiver
 *      OP_CATCH_UP: outline of the history ──►  is its last effect in there? If not: a refill
 *      the history, as missed effects ───────►  ignores the effects that it has, applies the rest
 *      OP_REFILL_END with OP_FLAG_KEEP ──────►  attaches, if it has reached the sender's position
 *
 * The receiver decides from the state of its copy when the offer arrives. docs/internals/proof.md,
 * "Why a copy may catch up", explains why epoch and sequence suffice for that decision.
 */
#ifndef TORC_REPLICATION_COPY_CATCH_UP_H
#define TORC_REPLICATION_COPY_CATCH_UP_H

#include "replication/copy.h"
#include "replication/effect_history.h"

/* Creates, trims or frees the history to fit `limits`; limits of 0 free it. Call it regularly. A
 * copy keeps no history while no other copy could use one. Returns the history's size in bytes. */
size_t copy_limit_history(struct copy *copy, struct history_limits limits);
/* True if the member will be offered a catch-up before any refill. */
bool copy_may_offer_catch_up(const struct copy *copy, const struct copy_member *member);
/* True if a member is being sent what it has missed. */
bool copy_has_member_catching_up(const struct copy *copy);

#endif
