/* Rows of the command table: search. */
#include "node/commands/handlers.h"
#include "node/table/rows.h"

const struct command search_rows[] = {
    {0},
};
