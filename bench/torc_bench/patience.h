/*
 * Clients that give up (--timeout). Runs in a worker's thread.
 *
 * A client's time runs from when it takes its operations, so connecting is part of it. When the
 * time is over, the client leaves each connection on which it waits. In an open loop the clients
 * are an application's pool of connections:
 *
 *      idle ---- takes an operation ----> busy ---- gives up ----> closed
 *        ^------------ answered ----------' ^--- none is idle: connects ---'
 */
#ifndef TORC_BENCH_PATIENCE_H
#define TORC_BENCH_PATIENCE_H

#include "bench/torc_bench/worker.h"

#include <stdbool.h>
#include <stdint.h>

/* Before the workload: the clients that have connected are idle, and the others closed. */
void patience_init(struct worker *worker);
/* The client that became idle last, or else a closed one if `may_connect`. NULL if there is none.
 */
struct client *patience_take_client(struct worker *worker, bool may_connect);
/* The client has taken operations that were due at `due_ns`. */
void patience_start(struct client *client, uint64_t due_ns);
/* The client has sent a write again. Its time begins anew, unless other operations are under way.
 */
void patience_go_on(struct client *client);
/* If a busy client waits for nothing any more, it becomes idle. */
void patience_settle(struct client *client);
/* Counts for the second of `due_ns`. */
void patience_count(struct worker *worker, uint64_t due_ns, struct tally tally);

#endif
