/*
 * Reads on a connection whose client has sent HELLO NOWAIT. A connection's replies come in order,
 * so one read that waits would hold up all others. Here a read of keys is answered at once, or is
 * refused with WOULDWAIT, and the client sends it again on another connection. Other commands are
 * served as usual. One thread: the connection's worker.
 *
 * A read is refused if it needs another node, a helper, a locked slot or a value on flash, and if
 * a replica has not acknowledged the last write of its keys. Only what holds every client holds it
 * too: the node's start, CLIENT PAUSE ALL, and an overloaded worker.
 */
#ifndef TORC_NODE_REQUESTS_CLIENT_QUICK_READ_H
#define TORC_NODE_REQUESTS_CLIENT_QUICK_READ_H

#include "node/requests/execute/execute.h"

struct connection;

/* For a command for which connection_is_quick_for holds. Unless the result is EXECUTED, there is no
 * reply yet. */
enum executed quick_read_execute(struct connection *connection,
                                 struct execution *execution) TORC_MUST_USE;
/* Replies WOULDWAIT. That is part of the protocol, so it counts as no error. */
void quick_read_refuse(struct connection *connection, const struct execution *execution);

#endif
