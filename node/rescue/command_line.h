/* What --check-data and --export-data share on the terminal: their options, and times. Pure. */
#ifndef TORC_NODE_RESCUE_COMMAND_LINE_H
#define TORC_NODE_RESCUE_COMMAND_LINE_H

#include <stdint.h>

#define TIME_TEXT_SIZE 32

/* Takes "NAME VALUE" or "NAME=VALUE" off the arguments, which end with NULL, and returns the value.
 * NULL, and nothing is taken: the arguments do not begin so, or the value is empty. */
const char *command_line_take(char ***arguments, const char *name);
/* "2026-01-31 12:00:00 UTC"; for 0, "an unknown time". */
void time_text_format(uint64_t wall_ms, char text[TIME_TEXT_SIZE]);

#endif
