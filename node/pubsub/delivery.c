#include "node/pubsub/delivery.h"

#include "node/pubsub/pubsub.h"
#include "node/requests/machine/connection.h"
#include "node/requests/replies/replies.h"
#include "node/requests/replies/unread.h"
#include "node/resp/reply.h"

#include <stdlib.h>
#include <string.h>

#define KEPT_BYTES (16u * 1024) /* of buffers, between messages */

/* ---- to other workers ---- */

/* The bytes of a message, which several workers read. */
struct shared_text {
    _Atomic unsigned references;
    uint64_t last_subscription; /* that gets it */
    struct message message;     /* its bytes follow */
    char bytes[];
};

struct message_mail {
    struct pubsub_mail base; /* must be first */
    struct shared_text *text;
};

static void release(struct shared_text *text)
{
    if (atomic_fetch_sub(&text->references, 1) == 1) {
        free(text);
    }
}

static void deliver_own(struct worker *worker, const struct message *message,
                        uint64_t last_subscription);

static void open_message(struct worker *worker, struct pubsub_mail *mail)
{
    struct message_mail *message = (struct message_mail *)mail;
    struct audience *audience = &pubsub_worker_of(worker)->audience;
    audience->count = 0;
    audience->workers = 0;
    channels_hear(worker->node->pubsub->channels, worker->index, message->text->message.kind,
                  message->text->message.channel, audience);
    deliver_own(worker, &message->text->message, message->text->last_subscription);
    release(message->text);
    free(message);
}

static struct shared_text *copy_text(const struct message *message, uint64_t last_subscription)
{
    const struct bytes channel = message->channel, payload = message->payload;
    struct shared_text *text = malloc(sizeof(*text) + channel.size + payload.size);
    if (text == NULL) {
        return NULL;
    }
    if (channel.size > 0) {
        memcpy(text->bytes, channel.data, channel.size);
    }
    if (payload.size > 0) {
        memcpy(text->bytes + channel.size, payload.data, payload.size);
    }
    atomic_init(&text->references, 1);
    text->last_subscription = last_subscription;
    text->message = (struct message){.kind = message->kind,
                                     .source = message->source,
                                     .channel = {text->bytes, channel.size},
                                     .payload = {text->bytes + channel.size, payload.size}};
    return text;
}

static void stop_without_memory(struct worker *worker)
{
    log_error(&worker->node->log, "out of memory for messages to subscribers: stopping");
    abort(); /* otherwise they would miss some without knowing it */
}

/* Posts the message to these workers, by their bits. Takes `text` over; NULL = no memory. */
static void post(struct worker *worker, struct shared_text *text, uint64_t workers)
{
    for (unsigned i = 0; i < worker->node->worker_count; i++) {
        if ((workers >> i & 1) == 0) {
            continue;
        }
        struct message_mail *mail = malloc(sizeof(*mail));
        if (mail == NULL || text == NULL) {
            stop_without_memory(worker);
        }
        *mail = (struct message_mail){.base = {.open = open_message}, .text = text};
        atomic_fetch_add(&text->references, 1);
        mailbox_post(&worker->node->pubsub->workers[i].mail, &mail->base.mail);
        worker_wake(worker->node->workers[i]);
    }
    release(text);
}

/* ---- to clients ---- */

static void write_message(struct reply_writer *writer, const struct message *message,
                          const struct bytes *pattern)
{
    reply_push(writer, pattern == NULL ? 3 : 4);
    reply_bulk_text(writer, pattern != NULL                 ? "pmessage"
                            : message->kind == LISTEN_SHARD ? "smessage"
                                                            : "message");
    if (pattern != NULL) {
        reply_bulk(writer, *pattern);
    }
    reply_bulk(writer, message->channel);
    reply_bulk(writer, message->payload);
}

/* A cluster client subscribes to keyspace events at every primary, and expects each event once. */
static bool skips_direct_port(const struct node *node, const struct message *message)
{
    return message->source == MESSAGE_OTHER_EVENT &&
           atomic_load_explicit(&node->config.direct_port_events, memory_order_relaxed) ==
               DIRECT_EVENTS_OWN;
}

/* To the clients of this worker that have subscribed to the channel, or to a pattern. */
static void deliver_to(struct worker *worker, struct hearer hearer, const struct message *message,
                       uint64_t last_subscription)
{
    const struct channel *channel = hearer.channel;
    struct pubsub *pubsub = worker->node->pubsub;
    struct buf *texts = pubsub_worker_of(worker)->texts;
    const struct bytes name = channel_name(pubsub->channels, channel);
    const bool skips_direct = skips_direct_port(worker->node, message);
    for (const struct subscription *at = channel->first[worker->index]; at != NULL; at = at->next) {
        struct connection *connection = at->connection;
        struct buf *text = &texts[connection->session.protocol == 3];
        if (at->number > last_subscription ||
            (skips_direct && connection->session.access == ACCESS_DIRECT)) {
            continue;
        }
        if (hearer.is_unknown) {
            unread_close(connection, "and its patterns take too long to match");
        }
        if (!unread_has_room(connection, message->payload.size)) {
            continue; /* before a message is made that nobody may get */
        }
        if (buf_size(text) == 0) {
            struct reply_writer writer = {.out = text, .protocol = connection->session.protocol};
            write_message(&writer, message, channel->kind == LISTEN_PATTERN ? &name : NULL);
            if (text->failed) {
                stop_without_memory(worker);
            }
        }
        replies_tell_bytes(connection, buf_bytes(text));
    }
    buf_reset(&texts[0], KEPT_BYTES);
    buf_reset(&texts[1], KEPT_BYTES);
}

/* Once the lease has expired, other nodes may take this node for down, and stop sending it
 * messages. A message that still arrives must not reach a client, which would not know of the gap
 * before it. */
static bool may_deliver(const struct worker *worker)
{
    return worker_may_answer(worker, pubsub_worker_of(worker)->term);
}

/* To everybody in the worker's audience. */
static void deliver_to_audience(struct worker *worker, const struct message *message,
                                uint64_t last_subscription)
{
    struct buf *own = &pubsub_worker_of(worker)->audience.own;
    if (own->failed) {
        stop_without_memory(worker);
    }
    while (buf_size(own) > 0) {
        struct hearer hearer;
        memcpy(&hearer, buf_head(own), sizeof(hearer));
        buf_consume(own, sizeof(hearer));
        deliver_to(worker, hearer, message, last_subscription);
    }
    buf_reset(own, KEPT_BYTES);
}

/* Like deliver_to_audience, but withholds the message until the lease is back. */
static void deliver_own(struct worker *worker, const struct message *message,
                        uint64_t last_subscription)
{
    struct pubsub_worker *own = pubsub_worker_of(worker);
    if (buf_size(&own->audience.own) == 0 ||
        (buf_size(&own->withheld) == 0 && may_deliver(worker))) {
        deliver_to_audience(worker, message, last_subscription);
        return;
    }
    message_write(&own->withheld, message);
    write_u8(&own->withheld, (uint8_t)message->source);
    write_u64(&own->withheld, last_subscription);
    buf_reset(&own->audience.own, KEPT_BYTES);
    if (own->withheld.failed) {
        stop_without_memory(worker);
    }
}

void deliver_withheld(struct worker *worker)
{
    struct pubsub_worker *own = pubsub_worker_of(worker);
    struct message message;
    struct reader reader;
    if (!may_deliver(worker)) {
        return;
    }
    reader_init(&reader, buf_bytes(&own->withheld));
    while (message_next(&reader, &message)) {
        message.source = (enum message_source)read_u8(&reader);
        const uint64_t last_subscription = read_u64(&reader);
        channels_hear(worker->node->pubsub->channels, worker->index, message.kind, message.channel,
                      &own->audience);
        deliver_to_audience(worker, &message, last_subscription);
    }
    buf_deinit(&own->withheld);
}

size_t deliver_here(struct worker *worker, const struct message *message,
                    uint64_t last_subscription)
{
    struct pubsub *pubsub = worker->node->pubsub;
    struct audience *audience = &pubsub_worker_of(worker)->audience;
    audience->count = 0;
    audience->workers = 0;
    channels_hear(pubsub->channels, worker->index, message->kind, message->channel, audience);
    const size_t count = audience->count;
    if (last_subscription == ALL_SUBSCRIPTIONS) {
        last_subscription = atomic_load(&pubsub->last_subscription);
    }
    /* Do not overtake messages that other workers have posted. */
    const bool behind = !mailbox_is_empty(&pubsub_worker_of(worker)->mail);
    const uint64_t posted =
        behind ? audience->workers : audience->workers & ~(UINT64_C(1) << worker->index);
    if (posted != 0) {
        post(worker, copy_text(message, last_subscription), posted);
    }
    if (behind) {
        buf_reset(&audience->own, KEPT_BYTES);
    } else {
        deliver_own(worker, message, last_subscription);
    }
    return count;
}
