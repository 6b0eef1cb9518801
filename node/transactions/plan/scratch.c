#include "node/transactions/plan/scratch.h"

#include "node/commands/call.h"
#include "node/core/worker.h"
#include "node/memory/memory.h"
#include "node/requests/execute/inner_command.h"
#include "node/store/keys/databases.h"

struct keyspace *scratch_keys(struct worker *worker, unsigned database)
{
    if (worker->transactions.scratch == NULL) {
        worker->transactions.scratch = store_create_small();
    }
    if (worker->transactions.scratch == NULL) {
        return NULL;
    }
    store_set_allocation_max(worker->transactions.scratch, memory_allocation_max(worker->node));
    return keyspace_in(store_keyspace(worker->transactions.scratch, 0), database);
}

void scratch_clear(struct worker *worker, struct keyspace *keys)
{
    keyspace_clear(keys);
    while (store_free_some(worker->transactions.scratch, SIZE_MAX) > 0) {
    }
}

void scratch_destroy(struct worker *worker)
{
    store_destroy(worker->transactions.scratch);
    worker->transactions.scratch = NULL;
}

enum scratch_result scratch_run(struct worker *worker, struct keyspace *keys,
                                struct transaction_clock *clock, const struct command *command,
                                const struct bytes *argv, size_t argc, int protocol,
                                struct buf *reply, struct buf *misses, bool may_defer)
{
    static const struct copy copy = {.level = UINT16_MAX};
    struct reply_writer writer = {.out = reply, .protocol = protocol};
    const struct key_events events = {.classes = EVENT_MISS | EVENT_ON_KEYEVENT,
                                      .messages = misses};
    struct call call = {.keys = keys,
                        .events = misses != NULL ? &events : NULL,
                        .session = &worker->peer_session,
                        .worker = worker,
                        .prng = &worker->prng,
                        .copy = &copy,
                        .is_uncharged = true};
    call_set_clock(&call, clock);
    inner_command_run(&call, command, argv, argc, &writer, may_defer);
    return call_is_deferred(&call) ? SCRATCH_TAKES_LONG
           : call.changes > 0      ? SCRATCH_WROTE
                                   : SCRATCH_READ;
}
