/* Finds the command and the arguments in a peer's request. One thread: the connection's worker. */
#ifndef TORC_NODE_REQUESTS_PEER_PEER_COMMAND_H
#define TORC_NODE_REQUESTS_PEER_PEER_COMMAND_H

#include "node/bus/bus_connection.h"

#define HEAD_ARGUMENTS 5 /* enough to include the first key of a script */

/* The command of a request, whose arguments are put into the list. NULL if the request is
 * invalid. */
const struct command *peer_command_parse(struct bus_connection *bus, const struct frame *frame,
                                         struct argument_list *list, const struct bytes **argv,
                                         size_t *argc);
/* As peer_command_parse, for a large request that a helper will parse: `head` gets only the
 * arguments up to the first key. NULL if the worker has to parse the request itself. */
const struct command *peer_command_peek(const struct node *node, const struct frame *frame,
                                        struct bytes head[HEAD_ARGUMENTS]);

#endif
