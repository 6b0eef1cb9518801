/*
 * What is sent next: the loading, the closed loop, the open loop's schedule, the trace. Runs in a
 * worker's thread.
 *
 * Closed loop: a client sends `pipeline` operations with one write and, when all are answered, the
 * next ones. Open loop: operation k is due when the schedule says; it is given to the next client
 * that has room, and its latency counts from when it was due, so that a server that stalls cannot
 * hide it (no coordinated omission). Trace: requests are taken in their order; each goes to the
 * client that its key belongs to, and waits, with all that follow, until that client has room and
 * no GET of the same key under way. So a cache sees the trace's own order but for the requests in
 * flight, and a key's requests keep theirs.
 */
#ifndef TORC_BENCH_ISSUE_H
#define TORC_BENCH_ISSUE_H

#include "bench/torc_bench/connection.h"
#include "bench/torc_bench/worker.h"

#include <stdbool.h>

/* Sends as much as may be sent now; `client` is the one that has just been given room, NULL at the
 * beginning of a phase. Flushes nothing. */
void issue(struct worker *worker, struct client *client);
/* Open loop with a timeout: lets a few closed clients take operations. Connecting is the dearest
 * part of our own work, so it waits until no event is pending. Otherwise an overloaded torc-bench
 * would open ever more connections, and read the replies too late. */
void issue_at_leisure(struct worker *worker);
/* Stages one operation on the connection that its key belongs to. */
void issue_operation(struct client *client, const struct operation *operation);
/* Stages a redirected operation on the server with that index in the worker's map. */
void issue_again(struct client *client, const struct operation *operation, uint16_t server,
                 enum redirect_kind kind);
/* The keys of an operation of commands, as indexes in the dataset; borrowed until the next call.
 * They are drawn from the operation's seed, so nothing is stored while it waits for its reply. */
const uint64_t *issue_keys(struct worker *worker, const struct operation *operation);
/* True when the phase has nothing left to send. */
bool issue_exhausted(const struct worker *worker);
/* Draws only what an operation does, and no key. */
void issue_draw_kind(struct worker *worker, struct operation *operation);

/* Open loop: when the worker's n-th operation of this phase is due. */
static inline uint64_t issue_due_ns(const struct worker *worker, uint64_t n)
{
    const uint64_t among_all = n * worker->run->options->threads + worker->index;
    return worker->start_ns + schedule_due_ns(&worker->rates, among_all);
}

/* Open loop: when the request with this index in the trace is due. */
static inline uint64_t issue_trace_due_ns(const struct worker *worker, size_t request)
{
    return worker->start_ns + schedule_due_ns(&worker->rates, request - worker->trace_first);
}

/* The client that asks for the trace's key with this hash; NULL if another worker has it. */
static inline struct client *issue_trace_client(const struct worker *worker, uint64_t hash)
{
    const struct bench_options *options = worker->run->options;
    const size_t index = hash % options->clients;
    return index % options->threads == worker->index ? &worker->clients[index / options->threads]
                                                     : NULL;
}

#endif
