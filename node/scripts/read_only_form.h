/* Tells which calls of scripts may pass a pause of writes: those with the flag `no-writes`. */
#ifndef TORC_NODE_SCRIPTS_READ_ONLY_FORM_H
#define TORC_NODE_SCRIPTS_READ_ONLY_FORM_H

#include "base/bytes.h"

struct command;
struct worker;

/* See node->script_read_only_form, through which other modules call it. */
const struct command *script_read_only_form(struct worker *worker, const struct command *command,
                                            struct bytes script);

#endif
