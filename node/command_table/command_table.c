#include "node/command_table/command_table.h"

#include "node/command_table/row_shorthands.h"

#define LIST(family) family##_rows,
const struct command *const command_families[] = {COMMAND_FAMILIES(LIST) NULL};
