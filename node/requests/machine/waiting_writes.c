#include "node/requests/machine/waiting_writes.h"

#include "node/core/hooks/session_filter.h"
#include "node/memcached/memcached_codec.h"
#include "node/os/clock.h"
#include "node/requests/execute/key_deletions.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/idempotent_write.h"
#include "node/requests/machine/long_command.h"
#include "node/requests/machine/request.h"

#include <string.h>

static void add_write(struct waiting_writes *writes, bool only_deletes, uint64_t since_ms)
{
    if (!writes->any) {
        writes->any = true;
        writes->since_ms = since_ms;
    }
    writes->only_delete = writes->only_delete && only_deletes;
}

/* ---- the queue ---- */

/* A large transaction is not looked into: a helper may be at work on its text. */
static bool request_only_deletes(struct request *request, struct argument_list *arguments)
{
    const struct node *node = request->worker->node;
    struct buf *text = &request->text;
    if ((request->command->flags & (COMMAND_BATCH | COMMAND_TOGETHER)) == 0) {
        return command_deletes_keys(request->command);
    }
    return request->gaps == 0 && request->wait != WAIT_HELPER &&
           !request_is_large(buf_size(text)) &&
           request_parse_whole(buf_head(text), buf_size(text), arguments) &&
           node->only_deletes(node->commands, arguments->items, arguments->count);
}

static void add_queue(struct waiting_writes *writes, const struct connection *connection,
                      struct argument_list *arguments)
{
    for (struct request *at = connection->unfinished; at != NULL; at = at->next) {
        if (at->command != NULL && (at->command->flags & COMMAND_WRITE) != 0 &&
            at->state < STATE_EXECUTED && at->blocked == NULL) {
            add_write(writes, request_only_deletes(at, arguments), at->began_ms);
            writes->any_is_silent = writes->any_is_silent || at->silent;
        }
    }
}

/* ---- the input ---- */

/* Parses the request at offset `at`. Parsing changes the bytes of an inline command, so that is
 * first copied into `line`. False if there is no complete request. */
static bool parse_at(struct buf *in, size_t at, struct buf *line, struct argument_list *arguments,
                     struct parsed_request *out)
{
    char *input = buf_head(in) + at;
    size_t size = buf_size(in) - at;
    if (*input != '*') {
        const char *end = memchr(input, '\n', size);
        if (end == NULL) {
            return false;
        }
        buf_reset(line, SIZE_MAX);
        buf_append(line, input, (size_t)(end + 1 - input));
        input = buf_head(line);
        size = buf_size(line);
    }
    struct request_parser parser;
    request_parser_init(&parser);
    arguments->count = 0;
    const enum request_status status = request_parse(&parser, input, size, arguments, out);
    request_parser_deinit(&parser);
    return status == REQUEST_COMPLETE || status == REQUEST_EMPTY;
}

/* NULL if the command is unknown. */
static const struct command *command_of(const struct node *node,
                                        const struct argument_list *arguments)
{
    struct prepared prepared = {.request.count = arguments->count,
                                .command = command_find(node->commands, arguments->items[0]),
                                .argv = arguments->items};
    if (prepared.command == NULL) {
        return NULL;
    }
    if ((prepared.command->flags & COMMAND_WRAPS_WRITE) != 0) {
        idempotent_write_unwrap(node, &prepared);
    }
    return command_resolve(prepared.command, prepared.argv, prepared.request.count);
}

/* An EXEC stands for the commands that were queued before the input began to wait. */
static void add_command(struct waiting_writes *writes, const struct connection *connection,
                        const struct command *command, uint64_t since_ms)
{
    const struct session *session = &connection->session;
    struct place exec = {0};
    if (session_in_multi(session) && filters_place(connection->worker, session, command, &exec)) {
        if (!exec.only_reads) {
            add_write(writes, exec.only_deletes, since_ms);
        }
    } else if (command_may_write(command)) {
        add_write(writes, command_deletes_keys(command), since_ms);
    } else if (command->handler == client_reply_command) {
        writes->any_is_silent = true;
    }
}

static void add_input(struct waiting_writes *writes, struct connection *connection,
                      struct argument_list *arguments)
{
    const uint64_t input_since_ms = connection->wait.input_since_ms;
    const uint64_t since_ms = input_since_ms != 0 ? input_since_ms : clock_monotonic_ms();
    struct buf *in = &connection->in;
    struct buf line = {0};
    struct parsed_request request;
    for (size_t at = 0; at < buf_size(in) && parse_at(in, at, &line, arguments, &request);
         at += request.consumed) {
        const struct command *command =
            arguments->count > 0 ? command_of(connection->worker->node, arguments) : NULL;
        if (command != NULL) {
            add_command(writes, connection, command, since_ms);
        }
    }
    buf_deinit(&line);
}

/* ---- both ---- */

static bool wants_no_replies(const struct connection *connection)
{
    const struct transport_codec *codec = connection->transport.codec;
    if (connection->session.is_memcached) {
        return memcached_codec_has_quiet_write(codec->inner != NULL ? codec->inner : codec);
    }
    return connection->session.reply_mode != REPLY_ON;
}

struct waiting_writes waiting_writes_of(struct connection *connection)
{
    struct waiting_writes writes = {.only_delete = true,
                                    .any_is_silent = wants_no_replies(connection)};
    struct argument_list arguments; /* the caller may be using the worker's lists */
    argument_list_init(&arguments);
    add_queue(&writes, connection, &arguments);
    add_input(&writes, connection, &arguments);
    argument_list_deinit(&arguments);
    return writes;
}
