/* Bounds what a client can make the node buffer before it has logged in. One thread: the client's
 * worker. */
#ifndef TORC_NODE_REQUESTS_CLIENT_ANONYMOUS_INPUT_H
#define TORC_NODE_REQUESTS_CLIENT_ANONYMOUS_INPUT_H

#include <stddef.h>

struct connection;

/* Call after the complete requests were executed, so that a large one may follow AUTH in a
 * pipeline. Refuses the client if its incomplete request of `size` bytes is or will be too large.
 */
void anonymous_input_check(struct connection *connection, size_t size);

#endif
