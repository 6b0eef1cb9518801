#include "node/memory/deferred_free.h"

#include "base/consume.h"
#include "node/core/helpers.h"
#include "node/core/worker.h"
#include "node/memory/memory.h"
#include "node/os/clock.h"

#include <stdlib.h>

#define STEP_BLOCKS 256u   /* about 50 us */
#define HELPER_TURN_US 450 /* a helper frees for so long, and then sleeps for as long */
#define WRITE_US 900u
#define KEEP_UP_US (250u * 1000)
#define BEHIND_BYTES (128u * 1024 * 1024)

static size_t free_step(struct node *node)
{
    return store_free_some(node->store, STEP_BLOCKS) +
           store_free_some(node->incoming_store, STEP_BLOCKS);
}

/* ---- on a helper ---- */

struct freeing_task {
    struct task task;
    void *block; /* to be freed; NULL: free the stores' deleted values */
};

static void run(struct task *task, struct worker *helper, bool stopping)
{
    struct node *node = helper->node;
    void *block = ((struct freeing_task *)task)->block;
    if (block != NULL) {
        free(block);
        return;
    }
    uint64_t rested_us = clock_monotonic_us();
    for (size_t left = atomic_load(&node->helper_freeing); left > 0;) {
        const size_t freed = stopping || atomic_load(&node->stopping) ? 0 : free_step(node);
        left = freed == 0 || freed > left ? 0 : left - freed;
        atomic_store(&node->helper_freeing, left);
        /* Yield the core between steps. Otherwise the scheduler would preempt a step, perhaps under
         * a lock of the allocator that a worker needs. */
        if (clock_monotonic_us() - rested_us >= HELPER_TURN_US) {
            helpers_sleep(helper, HELPER_TURN_US * 1000L);
            rested_us = clock_monotonic_us();
        }
    }
}

/* Posts the freeing to an idle helper. False if the worker has to do it. */
static bool post(struct worker *worker, void *block)
{
    struct freeing_task *task =
        helpers_are_free(worker->node->helpers) ? malloc(sizeof(*task)) : NULL;
    if (task != NULL) {
        *task = (struct freeing_task){{.slot = SLOT_COUNT, .run = run, .done = task_free}, block};
        helpers_post(worker, &task->task);
    }
    return task != NULL;
}

/* Starts a helper if much is waiting to be freed, and no helper is freeing yet. */
static void start_helper(struct worker *worker)
{
    struct node *node = worker->node;
    const size_t waiting = node_freeing(node);
    size_t none = 0;
    if (waiting >= BLOCK_HUGE && !memory_is_short(node) &&
        atomic_compare_exchange_strong(&node->helper_freeing, &none, waiting) &&
        !post(worker, NULL)) {
        atomic_store(&node->helper_freeing, 0);
    }
}

bool deferred_free_needs_ticks(const struct node *node)
{
    return node_freeing(node) > 0 &&
           (atomic_load(&node->helper_freeing) == 0 || memory_is_short(node));
}

void deferred_free_buffer(struct worker *worker, struct buf *buffer)
{
    if (buffer->capacity >= BLOCK_HUGE && post(worker, buffer->data)) {
        buf_init(buffer);
    } else {
        buf_deinit(buffer);
    }
}

void deferred_free_arguments(struct worker *worker, struct argument_list *list)
{
    if (list->capacity * sizeof(*list->items) >= BLOCK_HUGE && post(worker, list->items)) {
        argument_list_init(list);
    } else {
        argument_list_trim(list);
    }
}

/* ---- on the workers ---- */

/* The first step does not depend on the clock. */
static void free_until(struct worker *worker, uint64_t deadline_us)
{
    bool has_more = true;
    do {
        has_more = free_step(worker->node) > 0;
        worker->freed_at_us = clock_monotonic_us();
    } while (has_more && worker->freed_at_us < deadline_us);
}

static void free_for(struct worker *worker, uint64_t now_us, uint64_t time_us)
{
    if (time_us > 0) {
        free_until(worker, now_us + time_us);
    }
}

bool deferred_free_is_behind(const struct node *node)
{
    size_t waiting = node_freeing(node);
    return waiting > 0 &&
           (waiting > atomic_load(&node->helper_freeing) + BEHIND_BYTES || memory_is_short(node));
}

void deferred_free_tick(struct worker *worker, uint64_t now_ms, uint64_t deadline_us)
{
    (void)now_ms;
    start_helper(worker);
    if (deferred_free_needs_ticks(worker->node)) {
        free_until(worker, deadline_us);
    }
}

void deferred_free_make_room(struct worker *worker)
{
    uint64_t now_us = clock_monotonic_us();
    uint64_t since_us = now_us - worker->freed_at_us;
    free_for(worker, now_us, since_us < WRITE_US ? since_us : WRITE_US);
}

void deferred_free_keep_up(struct worker *worker, uint64_t busy_us)
{
    const struct node *node = worker->node;
    const uint64_t most_us = memory_is_short(node) ? KEEP_UP_US : WRITE_US;
    /* A refill leaves a whole slot to be freed, however little time it took. */
    const bool is_over = ledger_watermark(node, WATERMARK_LIMIT) != 0 &&
                         (int64_t)node_memory(node) > atomic_load(&node->ledger.indexed_max);
    const uint64_t wanted_us = is_over && busy_us < WRITE_US ? WRITE_US : busy_us;
    free_for(worker, clock_monotonic_us(), wanted_us < most_us ? wanted_us : most_us);
}
