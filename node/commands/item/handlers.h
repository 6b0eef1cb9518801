/* The handlers of the commands on memcached's items, named as in commands/handlers.h. */
#ifndef TORC_NODE_COMMANDS_ITEM_HANDLERS_H
#define TORC_NODE_COMMANDS_ITEM_HANDLERS_H

#include "node/commands/handlers.h"

#define ITEM_HANDLERS(X)                                                                           \
    X(item_del)                                                                                    \
    X(item_get)                                                                                    \
    X(item_getex)                                                                                  \
    X(item_incr)                                                                                   \
    X(item_mget)                                                                                   \
    X(item_mgets)                                                                                  \
    X(item_set)                                                                                    \
    X(torc_item)

ITEM_HANDLERS(COMMAND_HANDLER_DECLARE)

#endif
