/* Finds the calls of scripts that may run during CLIENT PAUSE WRITE: those whose script has the
 * flag `no-writes`. */
#ifndef TORC_NODE_SCRIPTS_READ_ONLY_FORM_H
#define TORC_NODE_SCRIPTS_READ_ONLY_FORM_H

#include "base/bytes.h"

struct command;
struct worker;

/* Other modules call this through node->script_read_only_form. */
const struct command *script_read_only_form(struct worker *worker, const struct command *command,
                                            struct bytes script);

#endif
