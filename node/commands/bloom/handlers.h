/* The handlers of the commands on Bloom filters, named as in commands/handlers.h. */
#ifndef TORC_NODE_COMMANDS_BLOOM_HANDLERS_H
#define TORC_NODE_COMMANDS_BLOOM_HANDLERS_H

#include "node/commands/handlers.h"

#define BLOOM_HANDLERS(X)                                                                          \
    X(bf_add)                                                                                      \
    X(bf_card)                                                                                     \
    X(bf_debug)                                                                                    \
    X(bf_exists)                                                                                   \
    X(bf_info)                                                                                     \
    X(bf_insert)                                                                                   \
    X(bf_loadchunk)                                                                                \
    X(bf_madd)                                                                                     \
    X(bf_mexists)                                                                                  \
    X(bf_reserve)                                                                                  \
    X(bf_scandump)                                                                                 \
    X(torc_bfinsert)

BLOOM_HANDLERS(COMMAND_HANDLER_DECLARE)

#endif
