/*
 * What access rules need to know about each command, computed once from the command table, so that
 * checking a request compares no names. Constant after catalog_init; any thread.
 */
#ifndef TORC_NODE_ACCESS_CATALOG_H
#define TORC_NODE_ACCESS_CATALOG_H

#include "node/commands/command.h"

enum argument_use {
    USES_KEYS_ONLY,
    USES_ONE_CHANNEL,      /* the first argument */
    USES_CHANNELS,         /* all arguments */
    USES_CHANNEL_PATTERNS, /* all arguments */
    USES_KEY_PATTERNS,     /* SORT: BY and GET read keys that the request does not name */
};

enum database_use {
    USES_NO_DATABASE,
    USES_SELECTED,          /* the one that the client has selected */
    USES_SELECTED_AND_LAST, /* MOVE: also that of the last argument */
    USES_SELECTED_AND_DB,   /* COPY: also that of the option DB */
    USES_NAMED,             /* SELECT, SWAPDB: those of all arguments */
    USES_ALL_DATABASES,
};

struct catalog_entry {
    unsigned categories; /* see categories.h; 0 = clients have no command of this number */
    unsigned first_key_access, other_key_access; /* enum key_access */
    enum argument_use use;
    enum database_use databases;
    bool diagnostic; /* describes the node or the connection; reveals no data, changes nothing
                        shared */
    bool unlimited;  /* rate limits do not count it */
};

struct catalog {
    const struct command_table *table;          /* borrowed */
    struct catalog_entry entries[COMMANDS_MAX]; /* by command->number */
};

void catalog_init(struct catalog *catalog, const struct command_table *table);

#endif
