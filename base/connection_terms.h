/*
 * What a client may ask of a node for one connection, by options of HELLO. HELLO needs no
 * permission. docs/internals/protocol.md, "NOWAIT and LASTLINE", is normative. Pure.
 */
#ifndef TORC_BASE_CONNECTION_TERMS_H
#define TORC_BASE_CONNECTION_TERMS_H

/* After NOWAIT: the reply to a read of keys that the node cannot answer at once. */
#define WOULD_WAIT_ERROR "WOULDWAIT the read cannot be answered at once"

/* After LASTLINE TOKEN: the error with which the node closes the connection in order. A script can
 * return any error, but it does not know the token. The argument is an unsigned long long. */
#define LAST_LINE_FORMAT "CLOSED %llu no further command was executed"
#define LAST_LINE_SIZE 64 /* with any token, and the final zero */

#endif
