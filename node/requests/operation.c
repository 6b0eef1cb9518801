#include "node/requests/operation.h"

#include "base/spend.h"
#include "node/memory/deferred_free.h"
#include "node/os/clock.h"
#include "node/requests/asker.h"
#include "node/requests/blocked.h"
#include "node/requests/connection.h"

#include <stdlib.h>
#include <string.h>

#define SPARE_BYTES_MAX (1024u * 1024)

/* ---- memory ---- */

static size_t memory_of(const struct operation *operation)
{
    return sizeof(*operation) + operation->request.capacity + operation->answer.bytes.capacity +
           operation->following.capacity + operation->reads.list.capacity;
}

static struct operation *pop_spare(struct worker *worker)
{
    struct operation *operation = worker->spare_operations;
    worker->spare_operations = operation->next;
    worker->spare_bytes -= memory_of(operation);
    return operation;
}

static void free_operation(struct operation *operation)
{
    answer_deinit(&operation->answer);
    buf_deinit(&operation->request);
    buf_deinit(&operation->following);
    buf_deinit(&operation->reads.list);
    free(operation);
}

/* A zeroed operation, whose empty buffers may have memory. NULL if there is no memory. */
static struct operation *take_spare(struct worker *worker)
{
    if (worker->spare_operations == NULL) {
        return calloc(1, sizeof(struct operation));
    }
    struct operation *operation = pop_spare(worker);
    const struct operation *next = worker->spare_operations;
    if (next != NULL) {
        __builtin_prefetch(next->request.data, 1);
        operation_prefetch(next->next);
    }
    /* keep_spare has emptied what follows. */
    memset(operation, 0, offsetof(struct operation, request));
    operation->answer.messages.failed = false;
    operation->reads.complete = false;
    return operation;
}

static void keep_spare(struct worker *worker, struct operation *operation)
{
    if (TORC_UNLIKELY(memory_of(operation) >= BLOCK_HUGE)) {
        deferred_free_buffer(worker, &operation->request);
        deferred_free_buffer(worker, &operation->answer.bytes);
    }
    answer_reset(&operation->answer, OPERATION_BUFFER_KEPT);
    buf_reset(&operation->request, OPERATION_BUFFER_KEPT);
    buf_reset(&operation->following, OPERATION_BUFFER_KEPT);
    if (TORC_UNLIKELY(operation->reads.list.data != NULL || operation->reads.list.failed)) {
        buf_reset(&operation->reads.list, OPERATION_BUFFER_KEPT);
    }
    const size_t spare_bytes = worker->spare_bytes + memory_of(operation);
    if (spare_bytes > SPARE_BYTES_MAX) {
        free_operation(operation);
        return;
    }
#ifdef __SANITIZE_ADDRESS__
    /* The sanitizer's realloc always moves the block, so that a use after the end is reported. */
    struct operation *moved = realloc(operation, sizeof(*operation));
    operation = moved != NULL ? moved : operation;
#endif
    operation->next = worker->spare_operations;
    worker->spare_operations = operation;
    worker->spare_bytes = spare_bytes;
}

void operations_free_spare(struct worker *worker)
{
    while (worker->spare_operations != NULL) {
        free_operation(pop_spare(worker));
    }
}

/* ---- life ---- */

struct operation *operation_create(struct worker *worker, const struct asker *asker)
{
    assert(!worker->is_helper);
    struct operation *operation = take_spare(worker);
    if (operation != NULL) {
        operation->worker = worker;
        operation->asker = asker;
        operation->origin = worker->activity.origin;
        operation->sequence = ++worker->last_sequence;
        operation->missed_user_changes = worker->missed_user_changes;
        operation->slot = FRAME_NO_SLOT;
        operation->target = PEER_NONE;
        operation->answer.count = 1;
        operation->began_ms = clock_coarse_ms();
        operation->deadline_ms = operation->began_ms + operation_timeout_ms(worker);
    }
    return operation;
}

void operation_destroy(struct operation *operation)
{
    operation_wake_any(operation);
    operation_forget_name(operation);
    if (TORC_UNLIKELY(operation->blocked != NULL)) {
        assert(!operation->blocked->waiting);
        blocked_forget_call(operation->blocked);
        free(operation->blocked);
    }
    if (TORC_UNLIKELY(operation->intake.bytes > 0)) {
        ledger_release(operation->worker->node, &operation->intake);
    }
    keep_spare(operation->worker, operation);
}

void operation_forget_name(struct operation *operation)
{
    if (!operation->listed) {
        return; /* it has no name, or one from another node or from a client */
    }
    struct worker *worker = operation->worker;
    struct names *names = operation->blocked != NULL ? &worker->wait_names : &worker->names;
    LIST_REMOVE(names->first, operation, named_next, named_previous);
    operation->write_name = (struct write_name){0};
    operation->named_ms = 0;
    operation->listed = false;
}

void operation_renew_deadline(struct operation *operation)
{
    operation->deadline_ms = clock_monotonic_ms() + operation_timeout_ms(operation->worker);
}

void operation_wake_waiting(struct operation *operation)
{
    operation_wake(operation, operation->wait);
}

const char *operation_state_name(enum operation_state state)
{
    static const char *const names[] = {"new", "ready", "under-way", "executed", "committed"};
    static_assert(sizeof(names) / sizeof(*names) == STATE_COMMITTED + 1, "a name for each");
    return names[state];
}

const char *wait_reason_name(enum wait_reason reason)
{
    static const char *const names[] = {"nothing", "arguments",  "order", "pause",  "earlier",
                                        "slot",    "leader",     "peer",  "helper", "transaction",
                                        "value",   "children",   "merge", "node",   "replicas",
                                        "publish", "subscribers"};
    static_assert(sizeof(names) / sizeof(*names) == WAIT_REASONS, "a name for each");
    return names[reason];
}

/* ---- what is asked ---- */

const struct bytes *operation_parse(struct operation *operation, struct worker *worker,
                                    size_t *argc)
{
    const struct buf *request = &operation->request;
    if (!request_parse_whole(buf_head(request), buf_size(request), &worker->replayed)) {
        if (!worker->is_helper) { /* its requests are small, and were parsed before */
            log_error(&worker->node->log, "out of memory for a request's arguments: stopping");
            abort();
        }
        return NULL;
    }
    *argc = worker->replayed.count;
    return worker->replayed.items;
}

struct session *operation_session(const struct operation *operation)
{
    /* If the asker is gone, it is one that nobody listens to. */
    const struct asker *asker = operation->asker;
    struct session *session = asker->session != NULL          ? asker->session(operation)
                              : operation->connection != NULL ? &operation->connection->session
                                                              : NULL;
    return session != NULL ? session : &operation->worker->peer_session;
}

struct read_keys *operation_reads(struct operation *operation)
{
    return operation->tracked && command_hides_reads(operation->command) ? &operation->reads : NULL;
}

struct execution operation_execution(struct operation *operation, struct session *session)
{
    return (struct execution){.command = operation->command,
                              .slot = operation->slot,
                              .database = operation->database,
                              .session = session,
                              .protocol = operation->protocol,
                              .write_name =
                                  operation->write_name.id != 0 ? &operation->write_name : NULL,
                              .answer = &operation->answer,
                              .writer = operation->writer};
}
