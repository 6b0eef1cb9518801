/*
 * What commands of scripts have replied before. A script whose keys are in several slots goes on
 * with such a guess, and has the true replies later: see script_calls.h. A guess is worth something
 * if the reply is always the same, a number that counts up, or a part of the script's arguments; or
 * if the script does not care for it. Pure; one thread.
 */
#ifndef TORC_NODE_CORE_GUESSES_H
#define TORC_NODE_CORE_GUESSES_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct guesses;

struct guesses *guesses_create(void); /* NULL without memory */
void guesses_destroy(struct guesses *guesses);

/* Before a script is executed, with its arguments; borrowed until the next call. */
void guesses_begin(struct guesses *guesses, const struct bytes *argv, size_t argc);

/* `place`: a hash of the script, and of the names of its commands up to this one. */

/* False: there is no good guess. *reply is borrowed until anything is noted. */
bool guesses_find(struct guesses *guesses, uint64_t place, struct bytes *reply) TORC_MUST_USE;
/* A command has replied. True if the guess was another one, and nobody knows whether the script
 * cares: find out what it does with *guess, and call guesses_judge. */
bool guesses_note(struct guesses *guesses, uint64_t place, struct bytes reply,
                  struct bytes *guess) TORC_MUST_USE;
/* The script does something else with the guess than with the true reply; or it does not. */
void guesses_judge(struct guesses *guesses, uint64_t place, struct bytes reply, bool matters);
/* A script was misled, and has got this reply before. If the guess was another one, it is to blame.
 */
void guesses_refute(struct guesses *guesses, uint64_t place, struct bytes reply);

#endif
