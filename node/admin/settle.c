#include "node/admin/settle.h"

#include "node/admin/settle_visit.h"
#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/control/control.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/machine/request.h"
#include "node/requests/replies/async_reply.h"

#include <stdlib.h>

#define LIMIT_SECONDS 10
#define POLL_SECONDS 0.001
/* One for each step of an invalidation, which has the longest way without a request: a peer sends
 * it, a worker receives it, the client's worker takes it, and that worker sends it. */
#define PASSES 4

/* Belongs to the client's worker. It is the `context` of its request. */
struct settle {
    struct node *node;
    struct async_reply *reply;
    ev_timer timer;
    uint64_t deadline_ms; /* monotonic clock */
    unsigned passes;      /* that have begun */

    /* when the present pass began */
    uint64_t began_ms; /* monotonic clock */
    uint64_t control_turns;
    uint64_t disk_position;
    struct settle_visit *visits[WORKERS_MAX];
};

static void destroy(struct settle *settle)
{
    for (unsigned i = 0; settle != NULL && i < settle->node->worker_count; i++) {
        settle_visit_release(settle->visits[i]);
    }
    free(settle);
}

/* NULL without memory. */
static struct settle *create(struct node *node)
{
    struct settle *settle = calloc(1, sizeof(*settle));
    if (settle == NULL) {
        return NULL;
    }
    settle->node = node;
    for (unsigned i = 0; i < node->worker_count; i++) {
        settle->visits[i] = settle_visit_create(node->workers[i]);
        if (settle->visits[i] == NULL) {
            destroy(settle);
            return NULL;
        }
    }
    return settle;
}

static void begin_pass(struct settle *settle)
{
    struct node *node = settle->node;
    settle->passes++;
    settle->began_ms = clock_monotonic_ms();
    settle->control_turns = control_ask_for_turn(node->control);
    if (atomic_load(&node->disk.listens)) {
        disk_lock(&node->disk);
        settle->disk_position = node->disk.log->end;
        disk_unlock(&node->disk);
        disk_kick(&node->disk);
    }
    for (unsigned i = 0; i < node->worker_count; i++) {
        settle_visit_begin(settle->visits[i]);
    }
}

/* Appends "; " and a text for each thread that the pass still waits for. */
static void poll_threads(struct settle *settle, struct buf *pending)
{
    struct node *node = settle->node;
    /* While it looks for its cluster, the control thread does not run its loop. */
    if (atomic_load(&node->epoch) > 0 &&
        atomic_load(&node->control->turns) == settle->control_turns) {
        buf_append_text(pending, "; the control thread does not answer");
    }
    if (helpers_have_task_from(node->helpers, settle->began_ms)) {
        buf_append_text(pending, "; a helper has a task");
    }
    if (atomic_load(&node->disk.listens) && atomic_load(&node->disk.done) < settle->disk_position) {
        buf_append_text(pending, "; writes wait for the data files");
    }
    if (!log_flush(&node->log, 0)) {
        buf_append_text(pending, "; lines wait for the log");
    }
    for (unsigned i = 0; i < node->worker_count; i++) {
        settle_visit_poll(settle->visits[i], pending);
    }
}

/* Appends the end of the reply's only line, and sends it. */
static void finish(struct settle *settle, const char *text)
{
    buf_append_format(&settle->reply->bytes, "%s\r\n", text);
    ev_timer_stop(settle->reply->worker->loop, &settle->timer);
    async_reply_finish(settle->reply);
    destroy(settle);
}

static void on_poll(struct ev_loop *loop, ev_timer *timer, int events)
{
    (void)loop;
    (void)events;
    struct settle *settle = timer->data;
    struct buf pending = {0};
    poll_threads(settle, &pending);
    const bool has_passed = buf_size(&pending) == 0 && !pending.failed;
    if (has_passed && settle->passes < PASSES) {
        begin_pass(settle);
    } else if (has_passed || async_reply_is_abandoned(settle->reply)) {
        finish(settle, "+OK");
    } else if (clock_monotonic_ms() >= settle->deadline_ms) {
        struct buf *out = &settle->reply->bytes;
        buf_append_format(out, "-ERR not settled after %d s", LIMIT_SECONDS);
        buf_append(out, buf_bytes(&pending).data, buf_size(&pending));
        finish(settle, "");
    }
    buf_deinit(&pending);
}

void debug_settle_command(struct call *call)
{
    struct settle *settle = create(call->worker->node);
    struct async_reply *reply = settle == NULL ? NULL : async_reply_begin(call);
    if (reply == NULL) {
        destroy(settle);
        call_reply_no_memory(call);
        return;
    }
    reply->request->command = call->command;
    reply->request->context = settle;
    settle->reply = reply;
    settle->deadline_ms = clock_monotonic_ms() + LIMIT_SECONDS * UINT64_C(1000);
    ev_timer_init(&settle->timer, on_poll, POLL_SECONDS, POLL_SECONDS);
    settle->timer.data = settle;
    ev_timer_start(call->worker->loop, &settle->timer);
    begin_pass(settle);
}

void settle_stop(struct worker *worker)
{
    for (struct request *at = worker->waits.others, *next; at != NULL; at = next) {
        next = at->wait_next;
        if (settle_is_request(at)) {
            finish(at->context, "-" REQUEST_STOPPING);
        }
    }
}
