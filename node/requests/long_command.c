#include "node/requests/long_command.h"

#include "node/core/helpers.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/asker.h"
#include "node/requests/execute.h"
#include "node/requests/operation.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

struct long_command {
    struct task task;
    struct operation *operation;
    struct session session; /* what the handler may ask of it: the client may go meanwhile */
    enum executed executed;
};

/* Before a command that locks one slot after the other: waits for the scripts that hold some now.
 * False: one does not end. */
static bool outlast_scripts(struct node *node)
{
    for (unsigned i = 0; i < HELPERS; i++) {
        const struct script_run *run = &node->script_runs[i];
        const uint64_t started_ms = atomic_load(&run->started_ms);
        while (atomic_load(&run->running) && atomic_load(&run->slot) != SLOT_COUNT &&
               atomic_load(&run->started_ms) == started_ms) {
            const uint64_t limit_ms =
                atomic_load_explicit(&node->config.busy_reply_threshold_ms, memory_order_relaxed);
            if (limit_ms > 0 && clock_monotonic_ms() >= started_ms + limit_ms) {
                return false;
            }
            nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
        }
    }
    return true;
}

static void execute(struct long_command *command, struct worker *helper)
{
    struct task *task = &command->task;
    struct operation *operation = command->operation;
    size_t argc = 0;
    const struct bytes *argv = operation_parse(operation, helper, &argc);
    if (argv == NULL) {
        buf_append_text(&operation->answer.bytes, "-" OPERATION_UNREADABLE "\r\n");
        command->executed = EXECUTED;
        return;
    }
    struct execution execution = {
        .command = operation->command,
        .argv = argv,
        .argc = argc,
        .slot = operation->slot,
        .database = operation->database,
        .session = &command->session,
        .protocol = operation->protocol,
        .write_name = operation->write_name.id != 0 ? &operation->write_name : NULL,
        .answer = &operation->answer,
        .intake = &operation->intake,
        .writer = operation->writer,
        .reads = operation_reads(operation),
    };
    if (task->waits && !outlast_scripts(helper->node)) {
        task->refused = true;
        return;
    }
    if (operation->slot == FRAME_NO_SLOT) {
        command->executed = execute_local(helper, &execution);
        return;
    }
    execution.hash = key_hash(argv[operation->command->first_key]);
    command->executed = execute_long(helper, &execution);
    if (command->executed == EXECUTE_OVER_SLOTS) { /* it begins again, at the coordinator */
        operation->crosses = true;
        answer_reset(&operation->answer, 0);
        operation->answer.count = 1;
    }
}

static void run(struct task *task, struct worker *helper, bool stopping)
{
    struct long_command *command = (struct long_command *)task;
    command->executed = EXECUTE_ELSEWHERE;
    if (!stopping) {
        const struct request_origin outer =
            activity_serve(&helper->activity, command->operation->origin);
        execute(command, helper);
        activity_serve(&helper->activity, outer);
    }
}

static void done(struct task *task)
{
    struct long_command *command = (struct long_command *)task;
    struct operation *operation = command->operation;
    struct node *node = operation->worker->node;
    bool executed = command->executed == EXECUTED;
    bool refused = task->refused;
    if (operation->slot != FRAME_NO_SLOT) {
        node_count_task(node, &node->slots[operation->slot], -1);
    }
    free(command);
    refused ? operation_refused(operation) : operation_returned(operation, executed);
    workers_look_again(node); /* others may have waited for the slot */
}

bool long_command_begin(struct operation *operation)
{
    struct worker *worker = operation->worker;
    if (operation->crosses && operation->blocked == NULL) {
        node_note_script(worker->node, true);
    }
    if (operation->crosses || (operation->command->flags & COMMAND_TOGETHER) != 0) {
        return worker->node->coordinate(operation);
    }
    struct long_command *command = calloc(1, sizeof(*command));
    if (command == NULL) {
        return false;
    }
    const struct session *asker = operation->asker->session(operation);
    if (asker != NULL) {
        command->session.access = asker->access;
        command->session.readonly = asker->readonly;
        command->session.no_touch = asker->no_touch;
        command->session.protocol = asker->protocol;
        memcpy(command->session.address, asker->address, sizeof(asker->address));
        memcpy(command->session.name, asker->name, sizeof(asker->name));
    }
    command->operation = operation;
    command->task = (struct task){.slot = operation->slot,
                                  .endless = (operation->command->flags & COMMAND_BATCH) != 0,
                                  .refusable = true,
                                  .run = run,
                                  .done = done};
    if (operation->slot == FRAME_NO_SLOT) {
        command->task.slot = SLOT_COUNT;
        command->task.waits = (operation->command->flags & (COMMAND_LONG | COMMAND_ECHOES)) == 0;
        command->task.endless = true;
    } else {
        struct node *node = operation->worker->node;
        node_count_task(node, &node->slots[operation->slot], 1);
    }
    helpers_post(operation->worker, &command->task);
    return true;
}
