#include "node/observe/monitored.h"

#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/core/node.h"
#include "node/core/sessions/shown_command.h"
#include "node/observe/observe.h"
#include "node/os/clock.h"
#include "node/requests/client/dispatch.h"

#define FEED_UNREAD_MS 5000 /* then the feed stops */

void monitored_add_lines(struct node *node, const struct buf *lines)
{
    struct observe *observe = node->observe;
    const uint64_t now_ms = clock_monotonic_ms();
    pthread_mutex_lock(&observe->feed_lock);
    if (now_ms < observe->feed_until_ms && !lines->failed) {
        monitor_feed_add(&observe->feed, buf_bytes(lines));
    } else if (observe->feed_until_ms != 0) {
        observe->feed_until_ms = 0;
        monitor_feed_stop(&observe->feed);
        session_registry_set_monitored(&node->sessions, false);
    }
    pthread_mutex_unlock(&observe->feed_lock);
}

void monitored_add(struct node *node, const struct session *session,
                   const struct prepared *prepared)
{
    const struct line_head head = {clock_wall_us(), atomic_load(&session->database),
                                   session->address};
    struct buf line = {0};
    shown_command_write_line(&head, prepared->command, prepared->argv, prepared->request.count,
                             &line);
    if (buf_size(&line) > 0 || line.failed) {
        monitored_add_lines(node, &line);
    }
    buf_deinit(&line);
}

void monitored_read(struct node *node, uint64_t *position, struct buf *out)
{
    struct observe *observe = node->observe;
    bool lost = false;
    pthread_mutex_lock(&observe->feed_lock);
    if (observe->feed_until_ms == 0) {
        monitor_feed_start(&observe->feed, clock_wall_us());
        session_registry_set_monitored(&node->sessions, true);
    }
    observe->feed_until_ms = clock_monotonic_ms() + FEED_UNREAD_MS;
    const struct bytes lines = monitor_feed_read(&observe->feed, position, &lost);
    if (lost) {
        shown_command_write_loss(&(struct line_head){clock_wall_us(), 0, UNKNOWN_CLIENT}, out);
    }
    buf_append(out, lines.data, lines.size);
    pthread_mutex_unlock(&observe->feed_lock);
}

void torc_monitor_command(struct call *call)
{
    int64_t from = 0;
    if (!call_argument_int64(call, 1, &from)) {
        return;
    }
    struct buf lines = {0};
    uint64_t position = (uint64_t)from;
    monitored_read(worker_node(call->worker), &position, &lines);
    if (lines.failed) {
        call_reply_no_memory(call);
    } else {
        reply_array(call->reply, 2);
        reply_bulk_integer(call->reply, (int64_t)position);
        reply_bulk(call->reply, buf_bytes(&lines));
    }
    buf_deinit(&lines);
}
