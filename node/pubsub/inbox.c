/* Messages from other nodes: delivers each batch once, though it may come again (outbox.h). */
#include "node/pubsub/inbox.h"
#include "node/bus/bus_connection.h"
#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/core/peers.h"
#include "node/pubsub/delivery.h"
#include "node/pubsub/outbox.h"
#include "node/pubsub/pubsub.h"
#include "node/resp/number.h"
#include "node/resp/reply.h"

#include <stdlib.h>

#define HEAD_ARGUMENTS 5 /* of torc.messages, before the first message */

/* The last batch from one worker of another node. */
struct last_batch {
    uint64_t run; /* of the node's process */
    uint64_t number;
    struct buf answer;
};

struct received {
    struct spinlock lock;
    struct last_batch by_worker[WORKERS_MAX];
};

/* NULL without memory. */
static struct received *received_from(struct pubsub *pubsub, uint16_t peer)
{
    struct received *received = atomic_load(&pubsub->received[peer]);
    if (received != NULL) {
        return received;
    }
    struct received *made = calloc(1, sizeof(*made));
    if (made != NULL && !atomic_compare_exchange_strong(&pubsub->received[peer], &received, made)) {
        free(made); /* another worker was faster */
        return received;
    }
    return made;
}

void inbox_forget(struct pubsub *pubsub, size_t peer)
{
    struct received *received = atomic_load(&pubsub->received[peer]);
    if (received == NULL) {
        return;
    }
    atomic_store(&pubsub->received[peer], NULL);
    for (unsigned worker = 0; worker < WORKERS_MAX; worker++) {
        buf_deinit(&received->by_worker[worker].answer);
    }
    free(received);
}

/* Lock held. */
static void deliver_batch(struct call *call, struct last_batch *last)
{
    const size_t count = (call->argc - HEAD_ARGUMENTS) / 3;
    struct reply_writer writer = {.out = &last->answer, .protocol = 2};
    buf_reset(&last->answer, 0);
    reply_array(&writer, count);
    for (size_t i = 0; i < count; i++) {
        const struct bytes *parts = call->argv + HEAD_ARGUMENTS + 3 * i;
        const bool is_shard = bytes_equal(parts[0], BYTES_LITERAL("2"));
        const bool is_event = bytes_equal(parts[0], BYTES_LITERAL(OUTBOX_KIND_EVENT));
        const struct message message = {.kind = is_shard ? LISTEN_SHARD : LISTEN_CHANNEL,
                                        .source =
                                            is_event ? MESSAGE_OTHER_EVENT : MESSAGE_PUBLISHED,
                                        .channel = parts[1],
                                        .payload = parts[2]};
        reply_integer(&writer, (int64_t)deliver_here(call->worker, &message, ALL_SUBSCRIPTIONS));
    }
}

/* torc.messages RUN WORKER NUMBER EPOCH [KIND CHANNEL PAYLOAD]...: a batch from that worker of
 * another node. The answer has the number of receivers of each message. */
void torc_messages_command(struct call *call)
{
    struct node *node = worker_node(call->worker);
    const struct bus_connection *bus =
        (const void *)((const char *)call->session - offsetof(struct bus_connection, session));
    uint64_t run, worker, number, epoch;
    if (!parse_uint64(call->argv[1], &run) || !parse_uint64(call->argv[2], &worker) ||
        !parse_uint64(call->argv[3], &number) || worker >= WORKERS_MAX ||
        !parse_uint64(call->argv[4], &epoch) || (call->argc - HEAD_ARGUMENTS) % 3 != 0) {
        call_reply_syntax_error(call);
        return;
    }
    /* Drop a batch from an earlier term: its subscribers were disconnected. It may have been
     * delayed in the network, and the present subscribers may have later messages already. */
    if (epoch < atomic_load(&node->term_epoch)) {
        reply_array(call->reply, 0);
        return;
    }
    struct received *received = received_from(node->pubsub, bus->peer->index);
    if (received == NULL) {
        log_error(&node->log, "out of memory for messages of other nodes: stopping");
        abort(); /* otherwise subscribers would miss some without knowing it */
    }
    struct last_batch *last = &received->by_worker[worker];
    spin_lock(&received->lock);
    if (last->run > run || (last->run == run && last->number > number)) {
        reply_array(call->reply, 0); /* an old duplicate, whose reply nobody waits for */
    } else {
        if (last->run != run || last->number != number) {
            last->run = run;
            last->number = number;
            deliver_batch(call, last);
        }
        buf_append(call->reply->out, buf_head(&last->answer), buf_size(&last->answer));
    }
    spin_unlock(&received->lock);
}
