/* The handlers of the commands of search, named as in commands/handlers.h. */
#ifndef TORC_NODE_SEARCH_HANDLERS_H
#define TORC_NODE_SEARCH_HANDLERS_H

#include "node/commands/handlers.h"

#define SEARCH_HANDLERS(X)                                                                         \
    X(ft_aggregate)                                                                                \
    X(ft_aliasadd)                                                                                 \
    X(ft_aliasdel)                                                                                 \
    X(ft_aliasupdate)                                                                              \
    X(ft_alter)                                                                                    \
    X(ft_create)                                                                                   \
    X(ft_drop)                                                                                     \
    X(ft_dropindex)                                                                                \
    X(ft_info)                                                                                     \
    X(ft_list)                                                                                     \
    X(ft_search)                                                                                   \
    X(ft_tagvals)                                                                                  \
    X(torc_ft_compare)                                                                             \
    X(torc_ft_delete)                                                                              \
    X(torc_ft_part)

SEARCH_HANDLERS(COMMAND_HANDLER_DECLARE)

#endif
