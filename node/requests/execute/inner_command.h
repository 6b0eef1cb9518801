/*
 * Commands that are executed as part of another one: of a transaction or of a script. They see the
 * same slot, and their effects belong to the outer command.
 */
#ifndef TORC_NODE_REQUESTS_EXECUTE_INNER_COMMAND_H
#define TORC_NODE_REQUESTS_EXECUTE_INNER_COMMAND_H

#include "node/commands/call.h"
#include "node/commands/command.h"
#include "ring/slot.h"

struct call_tally;

/* Executes a command, which is known and has the right number of arguments. Its reply goes to
 * `reply`. Nothing waits: a command that would wait for values replies that there are none.
 * `may_defer`: it may be deferred instead; see call_defer. */
void inner_command_run(struct call *call, const struct command *command, const struct bytes *argv,
                       size_t argc, struct reply_writer *reply, bool may_defer);

/* The same for a command that a client or its script has asked for: it is noted in the tally. So
 * are its errors, which then do not count as those of `call`. */
void inner_command_run_tallied(struct call *call, struct call_tally *tally,
                               const struct command *command, const struct bytes *argv, size_t argc,
                               struct reply_writer *reply, bool may_defer);
/* At the end of a transaction or script in one slot, whose commands are in the thread's tally.
 * Those of a step are dropped: they are counted by its coordinator. */
void inner_commands_settle(const struct call *call, bool took_effect);

/* True if the command moves a value from one list to another, so that it needs both. */
bool command_moves_value(const struct command *command);

/* Where a command is executed if it is part of a transaction or of a script. */
enum command_scope {
    SCOPE_NONE,        /* not in a script; after a transaction: see late_commands.h */
    SCOPE_SLOT,        /* in the slots of its keys; anywhere if it has none */
    SCOPE_NODE,        /* at the node of the script; after a transaction */
    SCOPE_COORDINATOR, /* where the transaction's scripts are executed */
    SCOPE_ALL_NODES,   /* see transactions/all_nodes.h */
};
#define NEEDS_PRIMARY_ERROR "ERR a transaction or script with this command cannot run on a replica"

enum command_scope command_scope(const struct command *command);
/* The same in a script, where Redis allows less. */
enum command_scope command_scope_in_script(const struct command *command);

/* Writes a key whose slot can be the home of a transaction without keys. If possible, this node
 * leads that slot, and no other transaction has it. */
void find_home_key(struct worker *thread, char key[SLOT_KEY_SIZE]);

#endif
