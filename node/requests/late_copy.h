/*
 * Some requests are rewritten before they are executed: EVAL, EXEC, MSET over several slots. The
 * worker leaves gaps for their huge arguments, and a helper fills those. The operations start
 * afterwards; until then the client's next requests wait.
 */
#ifndef TORC_NODE_REQUESTS_LATE_COPY_H
#define TORC_NODE_REQUESTS_LATE_COPY_H

#include "base/bytes.h"

#define LATE_COPY_SIZE_MIN (2u * 1024 * 1024)

struct connection;
struct instead;
struct operation;

/* Writes operation->request. Huge arguments must lie in the client's large request, or belong to
 * the `instead` under way. */
void late_copy_write(struct connection *connection, struct operation *operation, size_t argc,
                     const struct bytes *argv);
/* Call after a large request or an `instead` (else NULL) was carried out. Releases the `instead`,
 * now or later. If there are gaps, takes the large request from the connection. */
void late_copy_finish(struct connection *connection, struct instead *instead);

#endif
