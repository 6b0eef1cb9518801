/*
 * Executes a script whose keys are in several slots: see core/cross_script.h. It runs on a fiber,
 * with an engine of its own. So it can be suspended anywhere, also within `pcall` or a metamethod,
 * and any thread can resume it.
 *
 * A worker runs it for about a millisecond at a time. If it needs no reply within that time, or
 * needs much memory, a helper goes on with it until the next round of its calls.
 */
#ifndef TORC_NODE_SCRIPTS_CROSS_EXECUTION_H
#define TORC_NODE_SCRIPTS_CROSS_EXECUTION_H

#include "node/scripts/called_script.h"

/* For call->worker->cross_script, whose state it sets. The call is borrowed until the script has
 * ended or was abandoned. */
void cross_execution_begin(struct call *call, const struct script_request *request);

#endif
