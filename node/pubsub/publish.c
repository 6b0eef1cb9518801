#include "node/pubsub/publish.h"

#include "base/limits.h"
#include "node/commands/call.h"
#include "node/commands/command.h"
#include "node/commands/handlers.h"
#include "node/pubsub/outbox.h"
#include "node/pubsub/pubsub.h"
#include "node/requests/client/late_commands.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/request.h"
#include "node/requests/replies/async_reply.h"
#include "node/requests/replies/replies.h"
#include "node/resp/reply.h"

#include <stdlib.h>

/* A PUBLISH in a transaction, whose receivers are counted separately for its own reply. */
struct counted {
    struct publishing publishing; /* must be first */
    struct publishing *whole;     /* waits for this message as one answer; NULL = not sent */
};

/* A request whose messages are under way. */
struct publisher {
    struct publishing publishing; /* must be first */
    struct request *request;
    struct counted counted[]; /* one for each of late_counts_of */
};

bool publish_is_possible(const struct worker *worker)
{
    return worker->has_lease &&
           interest_receiver_is_ready(worker->node->pubsub->receiver, worker->term);
}

/* publish_is_possible must be true. */
static void publish_message(struct worker *worker, const struct message *message,
                            struct publishing *publishing)
{
    publishing->count += deliver_here(worker, message, ALL_SUBSCRIPTIONS);
    outbox_send(worker, message, publishing, NULL);
}

/* ---- replies that wait for their messages ---- */

/* True for PUBLISH itself, whose reply is the number of receivers. */
static bool counts_receivers(const struct request *request)
{
    return request->command != NULL && request->command->group == GROUP_PUBSUB;
}

/* Called when the subscribers' nodes have all messages of the request. */
static struct request *end_publishing(struct publishing *publishing)
{
    const struct publisher *publisher = (struct publisher *)publishing;
    struct request *request = publisher->request;
    size_t count;
    struct late_count *counts = late_counts_of(request, &count);
    for (size_t i = 0; i < count; i++) {
        counts[i].is_known = publisher->counted[i].whole != NULL;
        counts[i].receivers = publisher->counted[i].publishing.count;
    }
    if (counts_receivers(request)) {
        struct reply_writer writer = {.out = &request->answer.bytes, .protocol = request->protocol};
        reply_integer(&writer, (int64_t)publishing->count);
    }
    free(publishing);
    request_wake(request, WAIT_SUBSCRIBERS);
    return request;
}

static void on_published(struct publishing *publishing)
{
    client_requester.deliver(end_publishing(publishing));
}

static struct publishing *begin_publishing(struct request *request)
{
    size_t count;
    (void)late_counts_of(request, &count);
    struct publisher *publisher = calloc(1, sizeof(*publisher) + count * sizeof(struct counted));
    if (publisher == NULL) {
        log_error(&request->worker->node->log, "out of memory for messages: stopping");
        abort();
    }
    publisher->publishing.done = on_published;
    publisher->request = request;
    request_wake_any(request);
    request_wait(request, WAIT_SUBSCRIBERS);
    return &publisher->publishing;
}

static void on_counted(struct publishing *publishing)
{
    struct publishing *whole = ((struct counted *)publishing)->whole;
    if (--whole->missing == 0) {
        whole->done(whole);
    }
}

/* Matching by channel is enough: an earlier message to the same channel has the same receivers. */
static bool is_counted_by(const struct message *message, const struct late_count *count)
{
    return count->is_shard == (message->kind == LISTEN_SHARD) &&
           count->channel_hash == key_hash(message->channel);
}

static void publish_for(struct request *request)
{
    struct publishing *publishing = begin_publishing(request);
    struct counted *counted = ((struct publisher *)publishing)->counted;
    size_t left;
    const struct late_count *count = late_counts_of(request, &left);
    struct message message;
    struct reader reader;
    reader_init(&reader, buf_bytes(&request->answer.messages));
    while (message_next(&reader, &message)) {
        if (left == 0 || !is_counted_by(&message, count)) {
            publish_message(request->worker, &message, publishing);
            continue;
        }
        *counted = (struct counted){.publishing = {.done = on_counted}, .whole = publishing};
        publish_message(request->worker, &message, &counted->publishing);
        publishing->missing += counted->publishing.missing > 0;
        counted++;
        count++;
        left--;
    }
    buf_deinit(&request->answer.messages);
    if (publishing->missing == 0) {
        on_published(publishing);
    }
}

static void give_up(struct request *request)
{
    request_fail(request,
                 counts_receivers(request)
                     ? "CLUSTERDOWN this node has lost contact with the others: the message was "
                       "not published"
                     : "UNCERTAIN this node has lost contact with the others: the commands were "
                       "executed, but their messages were not published");
}

/* A removed node gets no lease again, and soon exits. Its clients must learn before then that their
 * messages were not published. */
static bool waits_in_vain(const struct request *request, uint64_t now_ms)
{
    const struct view *view = worker_view(request->worker);
    return now_ms >= request->deadline_ms ||
           (view != NULL && view_was_removed(view, &request->worker->node->id));
}

void publish_waiting(struct worker *worker, uint64_t now_ms)
{
    const bool possible = publish_is_possible(worker);
    while (worker->waits.publishers != NULL &&
           (possible || waits_in_vain(worker->waits.publishers, now_ms))) {
        struct request *request = worker->waits.publishers;
        possible ? publish_for(request) : give_up(request);
    }
}

/* ---- commands ---- */

/* How many subscriptions there are, as far as this node knows: other nodes count as one each. */
static size_t count_roughly(const struct worker *worker, const struct message *message)
{
    struct audience audience = {0};
    channels_hear(worker->node->pubsub->channels, worker->index, message->kind, message->channel,
                  &audience);
    buf_deinit(&audience.own);
    return audience.count + outbox_reaches(worker, message);
}

/* Replies with an error if nobody could get the message. */
static bool refuse(struct call *call)
{
    const struct output_limit *limit =
        &worker_node(call->worker)->config.output_limits[OUTPUT_PUBSUB];
    const uint64_t most = atomic_load_explicit(&limit->hard_bytes, memory_order_relaxed);
    struct out_of_service *stop = &worker_node(call->worker)->out_of_service;
    if (out_of_service_is_active(stop)) {
        reply_error(call->reply, "%s", out_of_service_error(stop).text);
        return true;
    }
    if (call->argv[1].size > CHANNEL_SIZE_MAX) {
        reply_error(call->reply, CHANNEL_TOO_LONG, CHANNEL_SIZE_MAX);
        return true;
    }
    if (most != 0 && call->argv[2].size >= most) {
        reply_error(call->reply,
                    "ERR the message is larger than a subscriber may leave unread: see "
                    "client-output-buffer-limit, class pubsub");
        return true;
    }
    return false;
}

static void publish(struct call *call, enum listen_kind kind)
{
    struct worker *worker = call->worker;
    if (refuse(call)) {
        return;
    }
    const struct message message = {
        .kind = kind, .channel = call->argv[1], .payload = call->argv[2]};
    if (call->inner || call->session->access == ACCESS_BUS) {
        message_write(&worker->messages, &message);
        reply_integer(call->reply, (int64_t)count_roughly(worker, &message));
        return;
    }
    const struct connection *connection =
        (const void *)((const char *)call->session - offsetof(struct connection, session));
    /* A client that gets its own message gets the reply first. */
    const bool at_once = publish_is_possible(worker) && replies_may_publish(connection) &&
                         !session_is_subscribed(call->session);
    if (at_once && outbox_reaches(worker, &message) == 0) {
        reply_integer(call->reply, (int64_t)deliver_here(worker, &message, ALL_SUBSCRIPTIONS));
        return;
    }
    struct request *request = async_request_begin(call);
    if (request == NULL) {
        call_reply_no_memory(call);
        return;
    }
    request->command = call->command;
    if (!at_once) {
        message_write(&worker->messages, &message);
        messages_move(&worker->messages, 0, &request->answer.messages);
        return;
    }
    struct publishing *publishing = begin_publishing(request);
    publish_message(worker, &message, publishing);
    if (publishing->missing == 0) { /* the last subscriber has just left */
        (void)end_publishing(publishing);
    }
}

void publish_command(struct call *call)
{
    publish(call, LISTEN_CHANNEL);
}

void spublish_command(struct call *call)
{
    publish(call, LISTEN_SHARD);
}
