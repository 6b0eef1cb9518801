/*
 * Executes a script within one slot, or without any slot. The script is atomic: no client sees a
 * part of its changes, and the replicas get its effects as one operation.
 *
 * A worker gives the script about a millisecond. If that is not enough, everything is undone, and a
 * helper executes it again, for as long as it takes (requests/machine/long_command.h). For keys of
 * several slots see cross_execution.h.
 */
#ifndef TORC_NODE_SCRIPTS_RUN_SCRIPT_H
#define TORC_NODE_SCRIPTS_RUN_SCRIPT_H

#include "node/commands/call.h"
#include "node/scripts/called_script.h"

enum script_result {
    SCRIPT_REPLIED,
    SCRIPT_DEFERRED,  /* call->outcome says why; nothing has changed */
    SCRIPT_NEEDS_KEY, /* without a slot: the script needs *key; nothing has changed */
    SCRIPT_TOO_LONG,  /* without a slot: the script needs a helper */
};
/* *key is borrowed until the next script runs. */
enum script_result script_run(struct call *call, const struct script_request *request,
                              struct bytes *key) TORC_MUST_USE;

#endif
