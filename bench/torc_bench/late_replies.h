/*
 * With --check, a connection on which a write was given up stays open. The server may still apply
 * that write, and only its reply tells which version it has covered. The client goes on with a new
 * connection, and late replies count only for the rule in ledger.h. Runs in a worker's thread.
 */
#ifndef TORC_BENCH_LATE_REPLIES_H
#define TORC_BENCH_LATE_REPLIES_H

#include "base/attributes.h"
#include "bench/torc_bench/worker.h"

/* Of all workers. That is a few for each key of a usual check, and less than half of the clients
 * that Valkey admits by default. */
#define LATE_CONNECTIONS_MAX 4096

/* After worker->context is set. 0 or TORC_ENOMEM. */
int late_replies_init(struct worker *worker) TORC_MUST_USE;
void late_replies_deinit(struct worker *worker);

/* Call it before connection_abandon, and abandon the result. That is the same connection, or a new
 * one if the old one is kept. At the limit, the oldest kept connection is closed. */
struct connection *late_replies_keep(struct worker *worker, struct connection *connection);
/* Closes the oldest kept connection if a server says by this error that it has too many. */
void late_replies_make_room(struct worker *worker, const char *error);
/* After the last reads: waits a few seconds for replies that would settle unjudged keys. */
void late_replies_await(struct worker *worker);

#endif
