/*
 * An EVALSHA travels as torc.evalsha, which has the script's SHA-1 instead of its text. A request
 * retains the script that it names, at each node that it reaches. So the name stays valid for
 * helpers, coordinators and retries, even if SCRIPT FLUSH or the cache's limits drop the script.
 *
 * A peer that lacks the script refuses the request, and with it all later ones for that slot, as if
 * it did not lead the slot. The client's node then *adds the text* to the name in one of
 * them, and sends them all again in their order. See "Scripts" in docs/internals/protocol.md. One
 * thread: the worker.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_NAMED_SCRIPT_H
#define TORC_NODE_REQUESTS_MACHINE_NAMED_SCRIPT_H

#include "node/requests/execute/command_to_execute.h"
#include "node/requests/machine/request.h"

#include <stdbool.h>

/* The slow path of named_script_retain. */
bool named_script_find(struct worker *worker, const struct execution *execution,
                       struct known_script **script) TORC_MUST_USE;

/* Sets *script to the script that the command names, retained, or to NULL. False: the command names
 * one that this node lacks. */
static inline bool named_script_retain(struct worker *worker, const struct execution *execution,
                                       struct known_script **script)
{
    *script = NULL;
    return TORC_LIKELY((execution->command->flags & (COMMAND_SCRIPT | COMMAND_TOGETHER)) == 0) ||
           named_script_find(worker, execution, script);
}

/* Lets a new request retain the script that its command names, if any. The caller must have
 * retained that script. */
void named_script_give(struct request *request, const struct execution *execution);
/* Adds the script's text to the request. False: another request has just got it. Without memory, it
 * marks request->text as failed. */
bool named_script_add_text(struct request *request);

#endif
