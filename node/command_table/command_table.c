#include "node/table/command_table.h"

#include "node/table/rows.h"

#define LIST(family) family##_rows,
const struct command *const command_families[] = {COMMAND_FAMILIES(LIST) NULL};
