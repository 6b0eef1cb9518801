/* Tells the requests of a pipeline which scripts are confined (confinement.h). Each script is
 * analysed once, and the answer is kept with its text. */
#ifndef TORC_NODE_SCRIPTS_CONFINED_CALL_H
#define TORC_NODE_SCRIPTS_CONFINED_CALL_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>

struct command;
struct worker;

/* See node->script_is_confined, through which other modules call it. */
bool script_is_confined(struct worker *worker, const struct command *command,
                        const struct bytes *argv, size_t argc);

#endif
