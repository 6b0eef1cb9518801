/*
 * Torc's own clients are torc-ring, and a node that asks the nodes of its --join. They name
 * themselves in their first command, so that a node admits them beyond --clients-max.
 * docs/internals/protocol.md, "Connections beyond the limit", is normative. Pure.
 */
#ifndef TORC_BASE_OWN_CLIENTS_H
#define TORC_BASE_OWN_CLIENTS_H

#include "base/bytes.h"

#define NAME_OF_NODE "torc-node"
#define NAME_OF_RING_TOOL "torc-ring"

/* A node compares these byte by byte. HELLO needs no permission. */
#define HELLO_OF_NODE "*4\r\n$5\r\nHELLO\r\n$1\r\n2\r\n$7\r\nSETNAME\r\n$9\r\n" NAME_OF_NODE "\r\n"
#define HELLO_OF_RING_TOOL                                                                         \
    "*4\r\n$5\r\nHELLO\r\n$1\r\n2\r\n$7\r\nSETNAME\r\n$9\r\n" NAME_OF_RING_TOOL "\r\n"

#define TOO_MANY_CLIENTS "ERR max number of clients reached"

/* True if a node closes the connection after this error. torc-ring then takes the error for the
 * reply to the command after the HELLO. It drops any other reply to the HELLO. */
static inline bool error_refuses_connection(struct bytes error)
{
    return bytes_begin_with(error, BYTES_LITERAL(TOO_MANY_CLIENTS)) ||
           bytes_begin_with(error, BYTES_LITERAL("DENIED")) ||
           bytes_begin_with(error, BYTES_LITERAL("ERR this port requires TLS"));
}

#endif
