#include "node/requests/replies/large_logs.h"

#include "node/core/sessions/shown_command.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/long_command.h"
#include "node/requests/machine/prepared.h"
#include "node/requests/machine/request.h"

static void write_words(const struct command *command, const struct bytes *argv, size_t argc,
                        struct buf *out)
{
    struct shown_command shown;
    if (shown_command_init(&shown, command, argv, argc)) {
        shown_command_write_array(&shown, out);
    }
}

static void add(struct connection *connection, enum command_log_type type, const struct buf *words,
                size_t size)
{
    struct node *node = connection->worker->node;
    if (node->log_command != NULL && buf_size(words) > 0 && size > 0) {
        node->log_command(node, type, &connection->session, words, size);
    }
}

static void add_sent(struct connection *connection, enum command_log_type type,
                     const struct prepared *sent, size_t size)
{
    /* A client that has not logged in must not push other entries out of the log. */
    if (!connection->session.anonymous && prepared_is_valid(sent) &&
        (sent->command->flags & COMMAND_INTERNAL) == 0) {
        struct buf words = {0};
        write_words(sent->command, sent->argv, sent->request.count, &words);
        add(connection, type, &words, size);
        buf_deinit(&words);
    }
}

void large_logs_add_request(struct connection *connection, const struct prepared *sent)
{
    add_sent(connection, COMMAND_LOG_LARGE_REQUEST, sent, sent->request.consumed);
}

void large_logs_add_reply(struct connection *connection, const struct prepared *sent, size_t at)
{
    const size_t end = buf_size(&connection->worker->reply_buffer.bytes);
    /* A large request's arguments may be consumed by now. Any large reply to it comes from a
     * helper, and is logged later. */
    if (end > at && large_logs_want(connection->worker, COMMAND_LOG_LARGE_REPLY, end - at) &&
        !request_is_large(sent->request.consumed)) {
        add_sent(connection, COMMAND_LOG_LARGE_REPLY, sent, end - at);
    }
}

void large_logs_remember(struct request *request, const struct prepared *sent)
{
    if (buf_size(&request_rare(request)->sent_words) == 0 &&
        config_log_threshold(&request->worker->node->config, COMMAND_LOG_LARGE_REPLY) !=
            CONFIG_OFF) {
        write_words(sent->command, sent->argv, sent->request.count,
                    &request_edit_rare(request)->sent_words);
    }
}

void large_logs_add_late_reply(struct connection *connection, struct request *request)
{
    struct buf *text = &request->text;
    struct buf *words = &request_edit_rare(request)->sent_words;
    if (buf_size(words) == 0 && request->command != NULL && buf_size(text) > 0 &&
        !request_is_large(buf_size(text))) {
        struct argument_list arguments = {0};
        if (request_parse_whole(buf_head(text), buf_size(text), &arguments)) {
            write_words(request->command, arguments.items, arguments.count, words);
        }
        argument_list_deinit(&arguments);
    }
    add(connection, COMMAND_LOG_LARGE_REPLY, words, buf_size(&request->answer.bytes));
}
