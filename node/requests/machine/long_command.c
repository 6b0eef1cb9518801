#include "node/requests/machine/long_command.h"

#include "node/core/headroom.h"
#include "node/core/helpers.h"
#include "node/core/scripts/script_state.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/execute/execute.h"
#include "node/requests/execute/outcome.h"
#include "node/requests/machine/abandon.h"
#include "node/requests/machine/offload.h"
#include "node/requests/machine/request.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

struct long_command {
    struct offload work;
    void (*done)(struct request *request, enum long_result result);
    struct session session; /* a copy for the handler, since the client may disconnect */
    enum executed executed;
    int64_t reply_size; /* in the ledger, until the requester has the reply */
};

/* Waits for the scripts that hold slots now, before a command that locks one slot after the other.
 * False: a script has exceeded busy-reply-threshold. An abandoned read waits no longer. */
static bool wait_for_scripts(struct worker *helper)
{
    struct node *node = helper->node;
    for (unsigned i = 0; i < node->helper_count; i++) {
        const struct script_run *run = &node->scripts->runs[i];
        const uint64_t started_ms = atomic_load(&run->started_ms);
        while (atomic_load(&run->running) && atomic_load(&run->slot) != SLOT_COUNT &&
               atomic_load(&run->started_ms) == started_ms && !helpers_task_is_abandoned(helper)) {
            const uint64_t limit_ms =
                atomic_load_explicit(&node->config.busy_reply_threshold_ms, memory_order_relaxed);
            if (limit_ms > 0 && clock_monotonic_ms() >= started_ms + limit_ms) {
                return false;
            }
            helpers_sleep(helper, 1000000);
        }
    }
    return true;
}

/* A client's request has got room for its arguments as they arrived, but a peer's only for its
 * text. False: there is none. */
static bool await_room_for_arguments(const struct request *request, struct worker *helper)
{
    const bool is_from_peer = requester_is_peer(request->requester);
    struct bytes name;
    const size_t count = is_from_peer ? request_peek(buf_bytes(&request->text), &name, 1) : 0;
    const size_t size = count * sizeof(struct bytes);
    return size < BUDGET_LARGE || headroom_await(helper, size, 0);
}

static void refuse_unread(struct long_command *command, const char *error)
{
    struct request *request = command->work.request;
    buf_append_format(&request->answer.bytes, "-%s\r\n", error);
    outcome_doubt_failure(&request->answer.bytes, request_repeat_epoch(request) != 0);
    command->executed = EXECUTED;
}

static void execute(struct long_command *command, struct worker *helper)
{
    struct task *task = &command->work.task;
    struct request *request = command->work.request;
    if (!await_room_for_arguments(request, helper)) {
        refuse_unread(command, helper->headroom.refusal);
        return;
    }
    size_t argc = 0;
    const struct bytes *argv = request_arguments(request, helper, &argc);
    if (argv == NULL) {
        refuse_unread(command, REQUEST_UNREADABLE);
        return;
    }
    struct execution execution = request_execution(request, &command->session);
    execution.argv = argv;
    execution.argc = argc;
    execution.intake = &request_edit_rare(request)->intake;
    execution.reads = request_reads(request);
    if (request->blocked == NULL && helper->node->only_reads(helper->node->commands, argv, argc)) {
        task->is_abandoned = request_abandoned_flag(request);
    }
    if (task->waits && !wait_for_scripts(helper)) {
        task->refused = true;
        return;
    }
    if (helpers_task_is_abandoned(helper)) {
        buf_append_text(&request->answer.bytes, "-" ABANDONED_ERROR "\r\n");
        command->executed = EXECUTED;
        return;
    }
    if (request->slot == FRAME_NO_SLOT) {
        command->executed = execute_local(helper, &execution);
        return;
    }
    execution.hash = key_hash(argv[request->command->first_key]);
    command->executed = execute_long(helper, &execution);
    if (command->executed == EXECUTE_OVER_SLOTS) { /* the coordinator starts it again */
        request->crosses = true;
        answer_reset(&request->answer, 0);
        request->answer.count = 1;
    }
}

static void run(struct offload *work, struct worker *helper, bool stopping)
{
    if (!stopping) {
        struct long_command *command = (struct long_command *)work;
        helper->activity.client_label = buf_bytes(&request_rare(work->request)->client_label);
        execute(command, helper);
        helper->activity.client_label = (struct bytes){NULL, 0};
        command->reply_size = (int64_t)buf_size(&work->request->answer.bytes);
        ledger_enter(helper->node, ACCOUNT_OUTGOING, command->reply_size);
        ledger_grow(helper->node, (uint64_t)command->reply_size);
    }
}

static void end(struct offload *work)
{
    struct long_command *command = (struct long_command *)work;
    struct node *node = work->request->worker->node;
    command->done(work->request, work->task.refused              ? LONG_REFUSED
                                 : command->executed == EXECUTED ? LONG_EXECUTED
                                                                 : LONG_UNEXECUTED);
    ledger_enter(node, ACCOUNT_OUTGOING, -command->reply_size);
    free(command);
}

bool long_command_begin(struct request *request,
                        void (*done)(struct request *request, enum long_result result))
{
    const unsigned flags = request->command->flags;
    const bool has_slot = request->slot != FRAME_NO_SLOT;
    struct long_command *command = calloc(1, sizeof(*command));
    if (command == NULL) {
        return false;
    }
    const struct session *requester = request_session(request);
    if (requester != &request->worker->peer_session) {
        command->session.access = requester->access;
        command->session.is_sentinel = requester->is_sentinel;
        command->session.readonly = requester->readonly;
        command->session.no_touch = requester->no_touch;
        command->session.protocol = requester->protocol;
        memcpy(command->session.address, requester->address, sizeof(requester->address));
        memcpy(command->session.name, requester->name, sizeof(requester->name));
    }
    command->done = done;
    command->executed = EXECUTE_ELSEWHERE;
    command->work = (struct offload){
        .task = {.waits = !has_slot && (flags & (COMMAND_LONG | COMMAND_ECHOES)) == 0,
                 .in_transaction = request->command->group == GROUP_TRANSACTIONS,
                 .endless = !has_slot || (flags & COMMAND_BATCH) != 0,
                 .refusable = true},
        .request = request,
        .run = run,
        .done = end};
    offload(&command->work, WAIT_HELPER);
    return true;
}
