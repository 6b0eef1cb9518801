#include "node/requests/offload.h"

#include <assert.h>

static void run(struct task *task, struct worker *helper, bool stopping)
{
    struct offload *work = (struct offload *)task;
    assert(helper->is_helper);
    const struct request_origin outer = activity_serve(&helper->activity, work->operation->origin);
    work->run(work, helper, stopping);
    activity_serve(&helper->activity, outer);
}

static void done(struct task *task)
{
    struct offload *work = (struct offload *)task;
    struct operation *operation = work->operation;
    struct node *node = operation->worker->node;
    const bool has_executed = operation->wait == WAIT_HELPER;
    assert(task->worker == operation->worker);
    if (task->slot != SLOT_COUNT) {
        node_count_task(node, &node->slots[task->slot], -1);
    }
    operation_wake_any(operation);
    if (operation->blocked == NULL) { /* that one has the time that its client has named */
        operation_renew_deadline(operation);
    }
    work->done(work);
    if (has_executed) {
        workers_look_again(node); /* others may have waited for the slot */
    }
}

void offload(struct offload *work, enum wait_reason reason)
{
    struct operation *operation = work->operation;
    struct node *node = operation->worker->node;
    assert(reason == WAIT_ARGUMENTS || reason == WAIT_HELPER || reason == WAIT_MERGE);
    const bool in_slot = reason == WAIT_HELPER && operation->slot != FRAME_NO_SLOT;
    work->task.slot = in_slot ? operation->slot : SLOT_COUNT;
    work->task.run = run;
    work->task.done = done;
    if (in_slot) {
        node_count_task(node, &node->slots[operation->slot], 1);
    }
    operation_wake_any(operation);
    operation_wait(operation, reason);
    helpers_post(operation->worker, &work->task);
}
