/* DEBUG REQUESTS: what each request at this node waits for. Only its worker may look at a request,
 * so the list goes from one worker to the next. */
#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/core/helpers.h"
#include "node/core/peers.h"
#include "node/os/clock.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/request.h"
#include "node/requests/replies/async_reply.h"
#include "ring/view/naming.h"

#include <inttypes.h>
#include <stdlib.h>

#define LINES_PER_LIST 1000 /* a longer list would stall the worker */

struct survey {
    struct task task; /* must be first */
    struct async_reply *reply;
    int protocol;
    struct buf text;
};

static void write_node(struct buf *out, const char *field, const struct peer *peer)
{
    buf_append_format(out, " %s=%s", field, naming_id(&peer->id).text);
}

/* A request that another thread answers has no command. But its client has sent nothing since. */
static const struct command *command_of(const struct request *request)
{
    const struct connection *client = request->connection;
    return request->command == NULL && client != NULL && client->blocked == request
               ? atomic_load(&client->session.last_command)
               : request->command;
}

static void write_line(struct buf *out, const struct request *request, uint64_t now_ms)
{
    const struct request *whole = request->parent != NULL ? request->parent : request;
    /* began_ms is from a coarse clock, which may be ahead of now_ms. */
    buf_append_format(out, "worker=%u state=%s wait=%s age-ms=%" PRIu64, request->worker->index,
                      request_state_name(request->state), wait_reason_name(request->wait),
                      now_ms > request->began_ms ? now_ms - request->began_ms : 0);
    if (whole->connection != NULL) {
        buf_append_format(out, " client=%" PRIu64, whole->connection->session.id);
    } else if (request->origin.peer != NULL) {
        write_node(out, "from", request->origin.peer);
    }
    if (request->wait == WAIT_PEER) {
        write_node(out, "to", peers_at(request->worker->node->peers, request->target_sent));
    }
    if (request->wait != WAIT_ARGUMENTS) { /* else a helper may be writing these two */
        const struct command *command = command_of(request);
        if (command != NULL) {
            buf_append_format(out, " cmd=%s", command->name);
        }
        if (request->slot != FRAME_NO_SLOT) {
            buf_append_format(out, " slot=%u", request->slot);
        }
    }
    buf_append_text(out, "\n");
}

static void write_lines(struct survey *survey, const struct wait_lists *waits)
{
    const struct request *lists[] = {waits->held, waits->others, waits->unacknowledged,
                                     waits->publishers};
    const uint64_t now_ms = clock_monotonic_ms();
    for (size_t i = 0; i < sizeof(lists) / sizeof(const struct request *); i++) {
        const struct request *at = lists[i];
        for (unsigned count = 0; at != NULL && count < LINES_PER_LIST;
             at = at->wait_next, count++) {
            if (at != survey->reply->request) {
                write_line(&survey->text, at, now_ms);
            }
        }
        if (at != NULL) {
            buf_append_format(&survey->text, "worker=%u and more\n", at->worker->index);
        }
    }
}

/* Commands that are put off under overload are no requests yet. */
static void write_queued(struct survey *survey, const struct worker *worker)
{
    const uint64_t now_us = clock_monotonic_us();
    unsigned count = 0;
    for (const struct connection *at = worker->connections; at != NULL && count < LINES_PER_LIST;
         at = at->next) {
        const struct queued_client *queued = &at->queued;
        if (queued->queue != NULL) {
            const char *wait = queued->queue == &worker->newcomers ? "admission"
                               : queued->queue == &worker->turns   ? "worker"
                                                                   : "busy-peer";
            buf_append_format(
                &survey->text,
                "worker=%u state=queued wait=%s age-ms=%" PRIu64 " client=%" PRIu64 "\n",
                worker->index, wait,
                now_us > queued->since_us ? (now_us - queued->since_us) / 1000 : 0, at->session.id);
            count++;
        }
    }
}

static void pass_to(struct survey *survey, struct worker *worker)
{
    helpers_yield(worker, &survey->task);
    worker_wake(worker);
}

/* Runs on each worker in turn, beginning and ending with the client's worker. */
static void visit(struct task *task)
{
    struct survey *survey = (struct survey *)task;
    struct worker *worker = task->worker;
    const struct node *node = worker->node;
    struct async_reply *reply = survey->reply;
    write_lines(survey, &worker->waits);
    write_queued(survey, worker);
    if (worker == reply->worker) {
        struct reply_writer writer = {.out = &reply->bytes, .protocol = survey->protocol};
        reply->bytes.failed = survey->text.failed;
        reply_verbatim(&writer, "txt", buf_bytes(&survey->text));
        async_reply_finish(reply);
    } else if (!atomic_load(&node->stopping)) {
        pass_to(survey, node->workers[(worker->index + 1) % node->worker_count]);
        return;
    } else {
        free(reply); /* the client's worker may be gone */
    }
    buf_deinit(&survey->text);
    free(survey);
}

void debug_requests_command(struct call *call)
{
    const struct worker *worker = call->worker;
    struct survey *survey = calloc(1, sizeof(*survey));
    struct async_reply *reply = survey == NULL ? NULL : async_reply_begin(call);
    if (reply == NULL) {
        free(survey);
        call_reply_no_memory(call);
        return;
    }
    *survey =
        (struct survey){.task.done = visit, .reply = reply, .protocol = call->reply->protocol};
    pass_to(survey, worker->node->workers[(worker->index + 1) % worker->node->worker_count]);
}
