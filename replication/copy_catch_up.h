/*
 * Catching up: a copy that is only behind gets the effects that it has missed, instead of a refill.
 * Each copy of a large slot keeps a history of its latest effects (effect_history.h); followers do
 * too, since any of them may lead next. Pure; the caller holds the slot's lock.
 *
 *      sender                                   receiver
 *      OP_CATCH_UP: outline of the history ──►  is its last effect in there? If not: a refill
 *      the history, as missed effects ───────►  passes over those that it has, applies the others
 *      OP_REFILL_END with OP_FLAG_KEEP ──────►  attaches, if it has come as far as the sender
 *
 * The receiver decides, by the copy as it is then. docs/internals/proof.md, "Why a copy may catch
 * up", says why epoch and sequence suffice for that.
 */
#ifndef TORC_REPLICATION_COPY_CATCH_UP_H
#define TORC_REPLICATION_COPY_CATCH_UP_H

#include "replication/copy.h"
#include "replication/effect_history.h"

/* Begins, trims or ends the history. The caller says how large it may be, and repeats that
 * regularly; limits of 0 end it. A copy has none while no other copy could use it. Returns the
 * bytes that it takes. */
size_t copy_limit_history(struct copy *copy, struct history_limits limits);
/* True if a member is being sent what it has missed. */
bool copy_has_member_catching_up(const struct copy *copy);

#endif
