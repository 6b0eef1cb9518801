/*
 * Predicts the replies to a script's commands from earlier runs, like a branch predictor. A script
 * whose keys are in several slots continues with such a guess, and is checked against the true
 * replies later: see script_calls.h. A guess is useful if the reply is always the same, is a
 * counter, or is a part of the script's arguments; or if the script does not depend on it. Pure;
 * one thread.
 */
#ifndef TORC_NODE_SCRIPTS_GUESSES_H
#define TORC_NODE_SCRIPTS_GUESSES_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct guesses;

struct guesses *guesses_create(void); /* NULL without memory */
void guesses_destroy(struct guesses *guesses);

/* Call it before a script is executed. The script's arguments are borrowed until the next call. */
void guesses_begin(struct guesses *guesses, const struct bytes *argv, size_t argc);

/* `place` identifies a call site: a hash of the script, and of its command names up to this
 * call. */

/* False: there is no good guess. *reply is borrowed until the next call that records a reply. */
bool guesses_find(struct guesses *guesses, uint64_t place, struct bytes *reply) TORC_MUST_USE;
/* Records a true reply. True if the guess was different, and it is not known whether that matters:
 * run the script again with *guess, and call guesses_judge. */
bool guesses_note(struct guesses *guesses, uint64_t place, struct bytes reply,
                  struct bytes *guess) TORC_MUST_USE;
/* Records whether the script behaves differently with the guess than with the true reply. */
void guesses_judge(struct guesses *guesses, uint64_t place, struct bytes reply, bool matters);
/* Call it for each true reply that a misled script has got. A guess that differs gets the blame. */
void guesses_refute(struct guesses *guesses, uint64_t place, struct bytes reply);

#endif
