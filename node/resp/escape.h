/* Writes any bytes as printable ASCII, with the escapes that redis-cli reads between double quotes.
 * Use it for a client's text that becomes part of a line that the node writes. Pure. */
#ifndef TORC_NODE_RESP_ESCAPE_H
#define TORC_NODE_RESP_ESCAPE_H

#include "base/buf.h"

#define ESCAPED_BYTE_SIZE_MAX 4 /* "\xff" */

void escape_append(struct buf *out, struct bytes text);

#endif
