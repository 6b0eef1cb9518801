#include "bench/torc_bench/unsent.h"

#include "base/min_max.h"
#include "bench/torc_bench/issue.h"

#include <xxhash.h>

#define NS_PER_MS UINT64_C(1000000)
/* Billions may be due, so neighbours are counted together, in at most so many groups. */
#define GROUPS_AT_END 100000
#define GROUPS_WHILE_RUNNING 4 /* the worker is late already */

/* `operation` stands for `count` of them. */
static void record(struct worker *worker, const struct operation *operation, uint64_t count)
{
    const uint64_t waited_ns = beyond(worker->context.now_ns, operation->start_ns);
    histogram_record_many(&worker->stats.latency[operation->kind], waited_ns, count);
    worker->stats.unsent[operation->kind] += count;
    if (operation->kind == OPERATION_COMMANDS && worker->entries != NULL) {
        histogram_record_many(&worker->entries[operation->entry].latency, waited_ns, count);
        worker->entries[operation->entry].unsent += count;
    }
    if (worker->history != NULL) {
        const uint64_t due_ns = worker->context.now_ns - waited_ns;
        interval_count_unsent(history_at(worker->history, due_ns - worker->start_ns), waited_ns,
                              count);
    }
}

/* How many of the worker's operations were due by then, and are not issued. */
static uint64_t count_due(const struct worker *worker, uint64_t by_ns)
{
    const double due = schedule_count(&worker->rates, by_ns - worker->start_ns) /
                       (double)worker->run->options->threads;
    return min_u64(beyond((uint64_t)due, worker->issued), worker->budget);
}

/* Takes the next `count` operations off the schedule. */
static void skip(struct worker *worker, uint64_t count, uint64_t groups_max)
{
    const uint64_t group_size = count / groups_max + 1;
    while (count > 0) {
        const uint64_t size = min_u64(group_size, count);
        struct operation operation = {.start_ns = issue_due_ns(worker, worker->issued + size / 2)};
        issue_draw_kind(worker, &operation);
        record(worker, &operation, size);
        worker->issued += size;
        worker->budget -= size;
        count -= size;
    }
}

void unsent_skip_overdue(struct worker *worker)
{
    const uint64_t late_ns = worker->run->options->timeout_ms * NS_PER_MS / 10;
    if (worker->context.now_ns > worker->start_ns + late_ns) {
        skip(worker, count_due(worker, worker->context.now_ns - late_ns), GROUPS_WHILE_RUNNING);
    }
}

static void count_rest_of_trace(struct worker *worker)
{
    for (size_t request = worker->trace_next; request < worker->trace_end; request++) {
        const struct operation get = {.start_ns = issue_trace_due_ns(worker, request),
                                      .kind = OPERATION_GET};
        if (get.start_ns > worker->context.now_ns) {
            return;
        }
        const struct bytes key = trace_key(&worker->run->trace, request);
        if (issue_trace_client(worker, XXH3_64bits(key.data, key.size)) != NULL) {
            record(worker, &get, 1);
        }
    }
}

void unsent_count_at_end(struct worker *worker)
{
    if (worker->run->options->rate <= 0.0) {
        return;
    }
    if (worker->run->trace.count > 0) {
        count_rest_of_trace(worker);
    } else {
        skip(worker, count_due(worker, worker->context.now_ns), GROUPS_AT_END);
    }
}
