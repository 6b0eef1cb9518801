/*
 * Fills in what a row of the command table leaves out, while the table is built. command.h gives
 * the default of each field. Pure.
 */
#ifndef TORC_NODE_COMMANDS_ROW_DEFAULTS_H
#define TORC_NODE_COMMANDS_ROW_DEFAULTS_H

#include "node/commands/command.h"

/* All but the rank. `container` is NULL, or the command of which the row is a subcommand. */
void row_fill_defaults(struct command *row, const struct command *container);
/* Each form of a row has a rank of its own. */
enum command_rank row_rank(const struct command *row);

#endif
