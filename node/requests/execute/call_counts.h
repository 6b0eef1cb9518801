/* Updates the counters of INFO after a call. Runs on the thread that executed the call. */
#ifndef TORC_NODE_REQUESTS_EXECUTE_CALL_COUNTS_H
#define TORC_NODE_REQUESTS_EXECUTE_CALL_COUNTS_H

#include "node/commands/call.h"
#include "node/core/worker.h"
#include "node/requests/execute/outcome.h"

static inline void count_errors(struct worker *worker, const struct call *call, size_t before)
{
    const bool goes_to_client =
        call->reply->out == &worker->reply_buffer.bytes && call->session->access != ACCESS_BUS;
    (goes_to_client ? worker_count_errors : worker_count_lasting_errors)(
        worker, call_reply_from(call, before), call->reply->errors);
}

static inline void count_failure(struct worker *worker, const struct call *call, size_t before)
{
    count_errors(worker, call, before);
    command_stats_failed(&worker->command_stats, call->command);
}

/* Counts hits, misses and expirations. */
static inline __attribute__((always_inline)) void count_keys(struct worker *worker,
                                                             const struct call *call)
{
    struct worker_stats *stats = &worker->stats;
    if (call->hits != 0) {
        stat_add(&stats->hits, call->hits);
    }
    if (call->misses != 0) {
        stat_add(&stats->misses, call->misses);
    }
    if (call->expired != 0 || call->expired_fields != 0) {
        stat_add(&stats->expired, call->expired);
        stat_add(&stats->expired_fields, call->expired_fields);
    }
}

/* Counts a command that was executed. `before`: the offset of its reply. */
static inline __attribute__((always_inline)) void count_call(struct worker *worker,
                                                             const struct call *call, size_t before)
{
    command_stats_called(&worker->command_stats, call->command);
    count_keys(worker, call);
    if (TORC_UNLIKELY(call->reply->errors != 0)) {
        count_failure(worker, call, before);
    }
}

/* Counts a command that was refused before its handler was called. */
static inline void count_refusal(struct worker *worker, const struct call *call, size_t before)
{
    if (call->reply->errors > 0) {
        count_errors(worker, call, before);
        command_stats_refused(&worker->command_stats, call->command);
    }
}

#endif
