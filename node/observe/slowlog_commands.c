/* SLOWLOG. A command is logged at the node that executes it, so the client port asks all nodes. */
#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/core/worker.h"
#include "node/observe/observe.h"
#include "node/requests/asker.h"
#include "node/requests/replies.h"
#include "node/requests/request.h"
#include "node/requests/rewrite.h"
#include "node/resp/element.h"
#include "node/resp/number.h"

#define COUNT_DEFAULT "10"
#define COUNT_INVALID "ERR count should be greater than or equal to -1"

/* Locks the log, and applies a limit that was lowered since the last entry. */
static struct observe *lock_log(const struct call *call)
{
    struct node *node = call->worker->node;
    pthread_mutex_lock(&node->observe->slow_lock);
    slowlog_trim(&node->observe->slowlog, stat_read(&node->config.slowlog_count_max));
    return node->observe;
}

static void write_entries(const struct call *call, uint64_t count, struct buf *out)
{
    struct observe *observe = lock_log(call);
    slowlog_write(&observe->slowlog, count, out);
    pthread_mutex_unlock(&observe->slow_lock);
}

/* -1 means all entries. */
static bool parse_count(struct bytes text, uint64_t *out)
{
    int64_t count = 0;
    const bool valid = parse_int64(text, &count) && count >= -1;
    *out = count < 0 ? UINT64_MAX : (uint64_t)count;
    return valid;
}

void torc_slowlog_command(struct call *call)
{
    uint64_t count = 0;
    struct buf entries = {0};
    if (!parse_count(call->argv[1], &count)) {
        reply_error(call->reply, COUNT_INVALID);
        return;
    }
    write_entries(call, count, &entries);
    call_reply_text(call, &entries);
}

/* The reply is one text with the entries of all nodes that have answered, or an error. */
static void deliver(struct request *request)
{
    struct buf joined = request->answer.bytes;
    size_t argc = 0;
    uint64_t count = 0;
    const struct bytes *argv = request_arguments(request, request->worker, &argc);
    if (buf_size(&joined) > 0 && *buf_head(&joined) != '-' && !joined.failed &&
        parse_count(argv[1], &count)) {
        struct reply_writer reply = {.out = &request->answer.bytes, .protocol = request->protocol};
        struct bytes body;
        const size_t size = (size_t)element_number(buf_bytes(&joined), &body);
        const size_t skipped = request->protocol == 3 ? strlen("txt:") : 0;
        buf_init(reply.out);
        slowlog_merge((struct bytes){body.data + skipped, size - skipped}, count, &reply);
        buf_deinit(&joined);
    }
    client_asker.deliver(request);
}

static const struct asker merging_asker = {.deliver = deliver};

void slowlog_get_command(struct call *call)
{
    const struct bytes wanted = call->argc > 2 ? call->argv[2] : BYTES_LITERAL(COUNT_DEFAULT);
    uint64_t count = 0;
    if (call->argc > 3) {
        call_reply_syntax_error(call);
    } else if (!parse_count(wanted, &count)) {
        reply_error(call->reply, COUNT_INVALID);
    } else if (call->session->access == ACCESS_ANY && call->session->reply_mode == REPLY_ON &&
               node_feature_level(call->worker->node) >= OBSERVE_LEVEL) {
        struct bytes *argv = rewrite_begin(call, "torc.slowlog", 2, &merging_asker);
        if (argv == NULL) {
            call_reply_no_memory(call);
        } else {
            argv[1] = wanted;
        }
    } else {
        struct buf entries = {0};
        write_entries(call, count, &entries);
        slowlog_merge(buf_bytes(&entries), count, call->reply);
        buf_deinit(&entries);
    }
}

void slowlog_len_command(struct call *call)
{
    struct observe *observe = lock_log(call);
    reply_integer(call->reply, (int64_t)observe->slowlog.count);
    pthread_mutex_unlock(&observe->slow_lock);
}

void slowlog_reset_command(struct call *call)
{
    struct observe *observe = lock_log(call);
    slowlog_trim(&observe->slowlog, 0);
    pthread_mutex_unlock(&observe->slow_lock);
    reply_ok(call->reply);
}
