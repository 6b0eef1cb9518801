#include "node/requests/machine/together.h"

#include "node/requests/execute/rewrite.h"
#include "node/requests/machine/request.h"
#include "node/resp/request_text.h"

struct bytes together_name(const struct command *command)
{
    /* The coordinator decides whether a script or an EXEC is refused for lack of memory. */
    const bool grows = (command->flags & (COMMAND_DENYOOM | COMMAND_BATCH)) == COMMAND_DENYOOM;
    return bytes_of(grows                                   ? "torc.all.grow"
                    : (command->flags & COMMAND_WRITE) != 0 ? "torc.all.write"
                                                            : "torc.all.read");
}

void together_write_request(struct request *request, const struct bytes *argv, size_t argc,
                            bool together, struct rewrite *owner)
{
    const struct command *command = request->command;
    struct reply_writer writer = {.out = &request->text, .protocol = 2};
    const size_t wrapping = together ? argv[command->first_key].size : 0;
    /* Reserve once, because growing would copy the text. The buffer remembers a failure. */
    (void)!buf_reserve(writer.out,
                       arguments_size(argv, argc) + wrapping + (argc + 3) * REPLY_FRAMING_MAX);
    reply_array(&writer, argc + (together ? 2 : 0));
    if (together) {
        reply_bulk(&writer, together_name(command));
        reply_bulk(&writer, argv[command->first_key]);
        request->command = command_find(request->worker->node->commands, together_name(command));
    }
    for (size_t i = 0; i < argc; i++) {
        rewrite_copy_argument(owner, &writer, argv[i], argc - 1 - i);
    }
}
