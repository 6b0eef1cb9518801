#include "node/requests/peer/peer_command.h"

#include "node/resp/request_text.h"

const struct command *peer_command_parse(struct bus_connection *bus, const struct frame *frame,
                                         struct argument_list *list, const struct bytes **argv,
                                         size_t *argc)
{
    struct worker *worker = bus->worker;
    /* The payload is in a buffer of this connection, so the parser may write to it. */
    const struct buf *in = frame->whole != NULL ? frame->whole : &bus->in;
    char *text = buf_head(in) + (frame->payload.data - buf_head(in));
    if (!request_parse_whole(text, frame->payload.size, list)) {
        return NULL;
    }
    *argv = list->items;
    *argc = list->count;
    const struct command *command = command_find(worker->node->commands, **argv);
    command = command == NULL ? NULL : command_resolve(command, *argv, *argc);
    return command != NULL && command->handler != NULL && command_arity_ok(command, *argc) ? command
                                                                                           : NULL;
}

const struct command *peer_command_peek(const struct node *node, const struct frame *frame,
                                        struct bytes head[HEAD_ARGUMENTS])
{
    const unsigned parsed_by_worker = COMMAND_BLOCKING | COMMAND_HAS_FORMS;
    const size_t argc = request_peek(frame->payload, head, HEAD_ARGUMENTS);
    const struct command *command = argc < 2 ? NULL : command_find(node->commands, head[0]);
    if (command == NULL || command->handler == NULL || (command->flags & parsed_by_worker) != 0 ||
        !command_arity_ok(command, argc) || (frame->flags & FRAME_FLAG_TRACKED) != 0) {
        return NULL;
    }
    const size_t key = (size_t)command->first_key;
    return (key > 0 ? key < HEAD_ARGUMENTS && key < argc : (command->flags & COMMAND_LONG) != 0)
               ? command
               : NULL;
}
