#include "node/transactions/local_commands.h"

#include "base/error.h"
#include "base/limits.h"
#include "node/commands/call.h"
#include "node/core/worker.h"
#include "node/requests/connection.h"
#include "node/requests/inner_command.h"
#include "node/requests/request.h"
#include "node/resp/element.h"
#include "node/resp/request_text.h"
#include "node/transactions/transaction.h"

int local_commands_queue(struct transaction *transaction, const struct command_table *commands,
                         const struct bytes *argv, size_t argc)
{
    const struct bytes ping = BYTES_LITERAL("ping");
    struct reply_writer writer = {.out = &transaction->local, .protocol = 2};
    if (buf_size(writer.out) > CONNECTION_INPUT_MAX) {
        return TORC_ETOOBIG;
    }
    reply_integer(&writer, (int64_t)transaction->command_count);
    request_append(writer.out, argc, argv);
    return writer.out->failed
               ? TORC_ENOMEM
               : transaction_queue(transaction, command_find(commands, ping), &ping, 1);
}

bool local_commands_next_is(const struct buf *list, size_t index)
{
    struct bytes rest;
    return buf_size(list) > 0 && element_number(buf_bytes(list), &rest) == (int64_t)index;
}

bool local_commands_take(struct buf *list, struct argument_list *out)
{
    list->start += element_size(buf_bytes(list));
    char *text = buf_head(list);
    const size_t size = element_size(buf_bytes(list));
    list->start += size;
    return request_parse_whole(text, size, out);
}

static void execute_next(struct request *request, struct buf *list, struct reply_writer *writer)
{
    struct worker *worker = request->worker;
    struct argument_list words = {0};
    struct call call = {.session = &request->connection->session,
                        .worker = worker,
                        .prng = &worker->prng,
                        .database = request->database,
                        .now_ms = worker->now_wall_ms,
                        .now_us = worker->now_wall_us};
    if (local_commands_take(list, &words)) {
        const struct command *command = command_resolve(
            command_find(worker->node->commands, words.items[0]), words.items, words.count);
        inner_command_run(&call, command, words.items, words.count, writer, false);
    } else {
        reply_error(writer, "ERR out of memory");
    }
    argument_list_deinit(&words);
}

void local_commands_execute(struct request *request, struct buf *list)
{
    struct buf *reply = &request->answer.bytes;
    struct buf out = {0};
    struct reply_writer writer = {.out = &out, .protocol = request->protocol};
    struct bytes rest;
    const size_t count = (size_t)element_number(buf_bytes(reply), &rest);
    reply_array(&writer, count);
    for (size_t i = 0; i < count; i++) {
        const size_t size = element_size(rest);
        if (local_commands_next_is(list, i)) {
            execute_next(request, list, &writer);
        } else {
            buf_append(&out, rest.data, size);
        }
        rest = (struct bytes){rest.data + size, rest.size - size};
    }
    if (out.failed) {
        buf_deinit(&out);
        buf_reset(reply, SIZE_MAX);
        buf_append_text(reply, "-UNCERTAIN the transaction was executed, but there is no memory "
                               "for its reply\r\n");
        return;
    }
    buf_deinit(reply);
    *reply = out;
}
