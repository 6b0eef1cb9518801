#include "node/transactions/blocking/pop_queue.h"

#include "base/linked_list.h"
#include "node/core/worker.h"

#include <assert.h>
#include <stdlib.h>

#ifndef POPS_ADMITTED_MAX
#define POPS_ADMITTED_MAX 16 /* for each worker and slot; enough to keep a remote slot busy */
#endif

struct pop_queue {
    unsigned admitted;        /* those that are POP_DUE or POP_RUNS */
    struct queued_pop *first; /* those that are POP_QUEUED, the oldest first */
};

bool pop_queue_enter(struct worker *worker, struct queued_pop *pop, uint16_t slot)
{
    struct worker_transactions *all = &worker->transactions;
    assert(pop->state == POP_NONE);
    if (all->pop_queues == NULL) {
        all->pop_queues = calloc(SLOT_COUNT, sizeof(*all->pop_queues));
    }
    if (all->pop_queues == NULL) {
        return true; /* the limit only saves time */
    }
    struct pop_queue *queue = &all->pop_queues[slot];
    pop->slot = slot;
    if (queue->admitted >= POPS_ADMITTED_MAX) {
        pop->state = POP_QUEUED;
        LIST_APPEND(queue->first, pop, next, previous);
        return false;
    }
    assert(queue->first == NULL);
    queue->admitted++;
    if (all->due_pops != NULL) { /* so that it passes no older client */
        pop->state = POP_DUE;
        LIST_APPEND(all->due_pops, pop, next, previous);
        return false;
    }
    pop->state = POP_RUNS;
    return true;
}

static void admit_first(struct worker_transactions *all, struct pop_queue *queue)
{
    struct queued_pop *pop = queue->first;
    LIST_REMOVE(queue->first, pop, next, previous);
    queue->admitted++;
    pop->state = POP_DUE;
    LIST_APPEND(all->due_pops, pop, next, previous);
}

void pop_queue_leave(struct worker *worker, struct queued_pop *pop)
{
    struct worker_transactions *all = &worker->transactions;
    if (pop->state == POP_NONE) {
        return;
    }
    struct pop_queue *queue = &all->pop_queues[pop->slot];
    if (pop->state == POP_QUEUED) {
        LIST_REMOVE(queue->first, pop, next, previous);
    } else {
        assert(queue->admitted > 0);
        queue->admitted--;
    }
    if (pop->state == POP_DUE) {
        LIST_REMOVE(all->due_pops, pop, next, previous);
    }
    pop->state = POP_NONE;
    if (queue->first != NULL && queue->admitted < POPS_ADMITTED_MAX) {
        admit_first(all, queue);
    }
}

void pop_queue_admit_all(struct worker *worker, uint16_t slot)
{
    struct worker_transactions *all = &worker->transactions;
    while (all->pop_queues != NULL && all->pop_queues[slot].first != NULL) {
        admit_first(all, &all->pop_queues[slot]);
    }
}

struct queued_pop *pop_queue_next(struct worker *worker)
{
    struct queued_pop *pop = worker->transactions.due_pops;
    if (pop != NULL) {
        LIST_REMOVE(worker->transactions.due_pops, pop, next, previous);
        pop->state = POP_RUNS;
    }
    return pop;
}

void pop_queues_destroy(struct worker *worker)
{
    assert(worker->transactions.due_pops == NULL);
    free(worker->transactions.pop_queues);
    worker->transactions.pop_queues = NULL;
}
