/* The handlers of what the memcached port sends besides the commands on items, named as in
 * commands/handlers.h. */
#ifndef TORC_NODE_MEMCACHED_PORT_HANDLERS_H
#define TORC_NODE_MEMCACHED_PORT_HANDLERS_H

#include "node/commands/handlers.h"

#define MEMCACHED_PORT_HANDLERS(X)                                                                 \
    X(item_cluster)                                                                                \
    X(item_flush)                                                                                  \
    X(item_noop)                                                                                   \
    X(item_stats)

MEMCACHED_PORT_HANDLERS(COMMAND_HANDLER_DECLARE)

#endif
