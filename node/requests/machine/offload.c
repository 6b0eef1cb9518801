#include "node/requests/machine/offload.h"

#include <assert.h>

static void run(struct task *task, struct worker *helper, bool stopping)
{
    struct offload *work = (struct offload *)task;
    assert(helper->is_helper);
    const struct request_origin outer = activity_serve(&helper->activity, work->request->origin);
    work->run(work, helper, stopping);
    activity_serve(&helper->activity, outer);
}

static void done(struct task *task)
{
    struct offload *work = (struct offload *)task;
    struct request *request = work->request;
    struct node *node = request->worker->node;
    const bool has_executed = request->wait == WAIT_HELPER;
    assert(task->worker == request->worker);
    if (task->slot != SLOT_COUNT) {
        node_count_task(node, &node->slots[task->slot], -1);
    }
    request_wake_any(request);
    if (request->blocked == NULL) { /* a blocking command keeps its client's timeout */
        request_renew_deadline(request);
    }
    work->done(work);
    if (has_executed) {
        workers_retry_held(node); /* others may have waited for the slot */
    }
}

void offload(struct offload *work, enum wait_reason reason)
{
    struct request *request = work->request;
    struct node *node = request->worker->node;
    assert(reason == WAIT_ARGUMENTS || reason == WAIT_HELPER || reason == WAIT_MERGE);
    const bool in_slot = reason == WAIT_HELPER && request->slot != FRAME_NO_SLOT;
    work->task.slot = in_slot ? request->slot : SLOT_COUNT;
    work->task.is_awaited = true;
    work->task.run = run;
    work->task.done = done;
    if (in_slot) {
        node_count_task(node, &node->slots[request->slot], 1);
    }
    request_wake_any(request);
    request_wait(request, reason);
    helpers_post(request->worker, &work->task);
}
