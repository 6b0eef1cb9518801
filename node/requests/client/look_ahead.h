/*
 * Looks at the requests that have arrived behind a write, to tell order.h that it is not the last,
 * or that the key which it removes is set again.
 *
 * This only saves work. A write of which nothing is known is deferred as the last, until the next
 * write is accepted. So a later write counts here only if the node will surely accept it. One
 * thread: the connection's worker.
 */
#ifndef TORC_NODE_REQUESTS_CLIENT_LOOK_AHEAD_H
#define TORC_NODE_REQUESTS_CLIENT_LOOK_AHEAD_H

#include <stddef.h>

struct connection;
struct prepared;

/* What has arrived behind a client's request. */
struct arrived {
    const struct prepared *end; /* of the client's requests in the batch */
    char *rest;                 /* the input behind them, which is not changed */
    size_t rest_size;
};

/* Sets `is_followed` and `is_replaced` of a request that is about to be dispatched. */
void look_ahead(const struct connection *connection, struct prepared *request,
                struct arrived arrived);

#endif
