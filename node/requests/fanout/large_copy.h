/*
 * Copies huge arguments on a helper thread, so that the worker does not stall. Some requests are
 * rewritten before they are executed: EVAL, EXEC, MSET over several slots. The worker writes the
 * new requests with gaps for the huge arguments, and a helper fills the gaps. The requests start
 * afterwards; until then the client's next requests wait.
 */
#ifndef TORC_NODE_REQUESTS_FANOUT_LARGE_COPY_H
#define TORC_NODE_REQUESTS_FANOUT_LARGE_COPY_H

#include "base/bytes.h"

#define LARGE_COPY_SIZE_MIN (2u * 1024 * 1024)

struct connection;
struct rewrite;
struct request;

/* Writes request->text. Huge arguments must lie in the client's large request, or belong to the
 * current `rewrite`. `owner` is that rewrite, whose arguments are consumed; or NULL. */
void large_copy_write(struct connection *connection, struct request *request, size_t argc,
                      const struct bytes *argv, struct rewrite *owner);
/* Call this after a large request or a `rewrite` (else NULL) was dispatched. Releases the
 * `rewrite`, now or later. If gaps were left, takes the large request from the connection, and
 * starts the helper. */
void large_copy_finish(struct connection *connection, struct rewrite *rewrite);
/* Starts a request whose text a helper has written, or fails it with `error` unless that is NULL.
 */
void large_copy_start(struct request *request, const char *error);

#endif
