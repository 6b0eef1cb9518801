/* Rows of the command table: search. */
#include "node/commands/handlers.h"
#include "node/table/rows.h"

#define O_INDEXES "O(N) where N is the number of indexes."
#define O_BUILD "O(1); building the index takes O(N) where N is the number of keys."

const struct command search_rows[] = {
    {"ft._list", 1, 0, ROUTE_LOCAL, NO_KEY, GROUP_SEARCH, ft_list_command,
     "Returns the names of the search indexes.", "8.0.0", O_INDEXES, .level = 3},
    {"ft.aggregate", -3, READ, ROUTE_LOCAL, NO_KEY, GROUP_SEARCH, ft_aggregate_command,
     "Groups, computes and sorts the hits of a search.", "8.0.0",
     "O(N) where N is the number of hits; O(N*log(N)) for sorting all of them.",
     .syntax = "index query [option ...]", .level = 3},
    {"ft.aliasadd", 3, SPREADS, ROUTE_LOCAL, NO_KEY, GROUP_SEARCH, ft_aliasadd_command,
     "Gives a search index another name.", "8.0.0", O_INDEXES, .syntax = "alias index", .level = 3},
    {"ft.aliasdel", 2, SPREADS, ROUTE_LOCAL, NO_KEY, GROUP_SEARCH, ft_aliasdel_command,
     "Removes an alias of a search index.", "8.0.0", O_INDEXES, .syntax = "alias", .level = 3},
    {"ft.aliasupdate", 3, SPREADS, ROUTE_LOCAL, NO_KEY, GROUP_SEARCH, ft_aliasupdate_command,
     "Adds an alias, or moves it to another search index.", "8.0.0", O_INDEXES,
     .syntax = "alias index", .level = 3},
    {"ft.alter", -6, SPREADS, ROUTE_LOCAL, NO_KEY, GROUP_SEARCH, ft_alter_command,
     "Adds fields to a search index.", "8.0.0", O_BUILD,
     .syntax = "index SCHEMA ADD field option ...", .level = 3},
    {"ft.create", -5, SPREADS, ROUTE_LOCAL, NO_KEY, GROUP_SEARCH, ft_create_command,
     "Creates a search index over hashes or JSON documents.", "8.0.0", O_BUILD,
     .syntax = "index [ON (HASH | JSON)] [PREFIX count:int prefix ...] [LANGUAGE language] [SCORE "
               "score:double] [STOPWORDS count:int [word ...]] SCHEMA field option ...",
     .level = 3},
    {"ft.dropindex", -2, SPREADS, ROUTE_LOCAL, NO_KEY, GROUP_SEARCH, ft_dropindex_command,
     "Drops a search index; with DD, deletes its keys too.", "8.0.0",
     "O(1); with DD, O(N) where N is the number of keys of the cluster.", .syntax = "index [DD]",
     .level = 3},
    {"ft.info", 2, READ, ROUTE_LOCAL, NO_KEY, GROUP_SEARCH, ft_info_command,
     "Returns the definition of a search index, and its figures for the whole cluster.", "8.0.0",
     "O(N) where N is the number of nodes and of slots.", .syntax = "index", .level = 3},
    {"ft.search", -3, READ, ROUTE_LOCAL, NO_KEY, GROUP_SEARCH, ft_search_command,
     "Returns the keys of a search index that match a query.", "8.0.0",
     "O(N+M) where N is the number of nodes and M the number of matches.",
     .syntax = "index query [option ...]", .level = 3},
    {"ft.tagvals", 3, READ, ROUTE_LOCAL, NO_KEY, GROUP_SEARCH, ft_tagvals_command,
     "Returns the distinct tags of a field of a search index.", "8.0.0",
     "O(N) where N is the number of tags.", .syntax = "index field", .level = 3},
    {"torc.ft.delete", 2, WRITE | COMMAND_INTERNAL, ROUTE_ALL_SLOTS, NO_KEY, GROUP_SEARCH,
     torc_ft_delete_command, "Deletes the keys of a search index.", "8.0.0", O_N_KEYS,
     .merge = &merge_sum, .level = 3},
    {"torc.ft.part", -1, READ | COMMAND_INTERNAL | COMMAND_NODE_PART, ROUTE_LOCAL, NO_KEY,
     GROUP_SEARCH, torc_ft_part_command,
     "Answers a command on a search index for this node's slots.", "8.0.0",
     "Depends on the command.", .level = 3},
    {0},
};
