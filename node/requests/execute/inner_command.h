/*
 * Executes the commands inside a transaction or a script. They run in the same slot as the outer
 * command, and their effects become part of its effects.
 */
#ifndef TORC_NODE_REQUESTS_EXECUTE_INNER_COMMAND_H
#define TORC_NODE_REQUESTS_EXECUTE_INNER_COMMAND_H

#include "node/commands/call.h"
#include "node/commands/command.h"
#include "ring/slot.h"

struct call_tally;

/* Executes a command, which must exist and have a valid number of arguments. Its reply goes to
 * `reply`. A blocking command does not wait, but replies as if it had timed out. `may_defer`: a
 * long command may be deferred to a helper; see call_defer. */
void inner_command_run(struct call *call, const struct command *command, const struct bytes *argv,
                       size_t argc, struct reply_writer *reply, bool may_defer);

/* As inner_command_run, for a command that a client or its script has asked for. The call and its
 * errors are recorded in `tally`, and the errors do not count for `call`. */
void inner_command_run_tallied(struct call *call, struct call_tally *tally,
                               const struct command *command, const struct bytes *argv, size_t argc,
                               struct reply_writer *reply, bool may_defer);
/* Commits or drops the thread's tally, when a transaction or script in one slot ends. The tally of
 * a step of a transaction over slots is always dropped: the coordinator counts those commands. */
void inner_commands_settle(const struct call *call, bool took_effect);

#define NEEDS_PRIMARY_ERROR "ERR a transaction or script with this command cannot run on a replica"

/* Makes up a key whose slot can coordinate a transaction that has no keys. Prefers a slot that this
 * node leads and that no other transaction has locked. */
void find_home_key(struct worker *thread, char key[SLOT_KEY_SIZE]);

#endif
