#include "node/requests/operation_pool.h"

#include "base/spend.h"
#include "node/memory/deferred_free.h"
#include "node/requests/operation.h"

#include <stdlib.h>

#define SPARE_BYTES_MAX (1024u * 1024)

static size_t memory_of(const struct operation *operation)
{
    return sizeof(*operation) + operation->request.capacity + operation->answer.bytes.capacity +
           operation->following.capacity + operation->reads.list.capacity;
}

static struct operation *pop(struct worker *worker)
{
    struct operation *operation = worker->spare_operations;
    worker->spare_operations = operation->next;
    worker->spare_bytes -= memory_of(operation);
    return operation;
}

static void destroy(struct operation *operation)
{
    answer_deinit(&operation->answer);
    buf_deinit(&operation->request);
    buf_deinit(&operation->following);
    buf_deinit(&operation->reads.list);
    free(operation);
}

struct operation *operation_pool_take(struct worker *worker)
{
    if (worker->spare_operations == NULL) {
        return calloc(1, sizeof(struct operation));
    }
    struct operation *operation = pop(worker);
    const struct operation *next = worker->spare_operations;
    if (next != NULL) {
        __builtin_prefetch(next->request.data, 1);
        operation_prefetch(next->next);
    }
    const struct buf request = operation->request;
    const struct buf reply = operation->answer.bytes;
    const struct buf following = operation->following;
    const struct buf reads = operation->reads.list;
    *operation = (struct operation){
        .request = request, .answer.bytes = reply, .following = following, .reads.list = reads};
    return operation;
}

void operation_pool_give(struct worker *worker, struct operation *operation)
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
        destroy(operation);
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

void operation_pool_clear(struct worker *worker)
{
    while (worker->spare_operations != NULL) {
        destroy(pop(worker));
    }
}
