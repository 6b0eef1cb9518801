#include "node/pubsub/outbox.h"

#include "base/error.h"
#include "node/bus/links.h"
#include "node/core/peers.h"
#include "node/os/clock.h"
#include "node/pubsub/pubsub.h"
#include "node/resp/reply.h"
#include "node/resp/request_text.h"

#include <stdlib.h>

#define LEVEL_BATCH_EPOCH 2     /* feature level */
#define ANSWER_LIMIT_MS 10000   /* a view gives a silent node up sooner */
#define AGAIN_MS 20             /* after a failure */
#define BATCH_MESSAGES_MAX 4096 /* larger batches would keep the receiver from others */
#define BATCH_BYTES_MAX (1024u * 1024)

struct batch {
    struct batch *next;
    uint64_t number; /* 0 = it was not sent yet */
    unsigned count;
    struct buf messages;   /* the arguments, as RESP */
    struct buf publishers; /* struct publishing *, one for each message */
};

struct outbox {
    struct link_request request;
    struct worker *worker;
    uint16_t peer;
    bool sending;         /* the first batch is under way */
    uint64_t again_at_ms; /* monotonic */
    uint64_t last_number; /* of a batch */
    struct batch *first, *last;
    struct outbox *next; /* of the worker: all of them */
};

struct outboxes {
    struct outbox *by_peer[TELLING_PEERS_MAX]; /* NULL until needed */
    struct outbox *first;
};

static void stop_without_memory(const struct worker *worker)
{
    log_error(&worker->node->log, "out of memory for messages to other nodes: stopping");
    abort(); /* otherwise their clients would miss some without knowing it */
}

/* ---- answering clients ---- */

static void answer_one(struct publishing *publishing, size_t count)
{
    if (publishing != NULL) {
        publishing->count += count;
        if (--publishing->missing == 0) {
            publishing->done(publishing);
        }
    }
}

/* Reads the next number of an array of integers; 0 if there is none. */
static size_t next_number(struct bytes *text)
{
    size_t number = 0;
    size_t at = 0;
    while (at < text->size && text->data[at] != '\n') {
        if (text->data[at] >= '0' && text->data[at] <= '9') {
            number = 10 * number + (size_t)(text->data[at] - '0');
        }
        at++;
    }
    at += at < text->size;
    *text = (struct bytes){text->data + at, text->size - at};
    return number;
}

/* Takes the first batch out. `answer`: the reply to it; empty if the node is gone, or is of a
 * release that takes no messages. */
static void finish_first(struct outbox *outbox, struct bytes answer)
{
    struct batch *batch = outbox->first;
    outbox->first = batch->next;
    outbox->last = outbox->first == NULL ? NULL : outbox->last;
    if (answer.size == 0 || answer.data[0] != '*') {
        answer = (struct bytes){"", 0};
    }
    (void)next_number(&answer); /* how many there are */
    for (unsigned i = 0; i < batch->count; i++) {
        struct publishing *publishing;
        const size_t count = next_number(&answer);
        memcpy(&publishing, buf_head(&batch->publishers) + i * sizeof(struct publishing *),
               sizeof(struct publishing *));
        answer_one(publishing, count);
    }
    buf_deinit(&batch->messages);
    buf_deinit(&batch->publishers);
    free(batch);
}

/* ---- sending ---- */

/* True if the node is down by a view that is as new as what was heard from it. */
static bool is_gone(const struct worker *worker, uint16_t index)
{
    const struct view *view = worker->view;
    const struct hearer *hearer = worker->node->pubsub->hearer;
    if (view == NULL || view->epoch < atomic_load(&hearer->epochs[index])) {
        return false;
    }
    const int at = view_find(view, &peers_at(worker->node->peers, index)->id);
    return at < 0 || view->nodes[at].status == NODE_DOWN;
}

static void on_answer(struct link_request *request, int result, const struct frame *frame)
{
    struct outbox *outbox =
        (struct outbox *)(void *)((char *)request - offsetof(struct outbox, request));
    outbox->sending = false;
    if (result == TORC_OK) {
        finish_first(outbox, frame->payload);
    } else {
        outbox->again_at_ms = clock_monotonic_ms() + AGAIN_MS;
    }
}

/* Sends the first batch, again if need be. A large one is not copied: it stays until it is
 * answered. */
static void send_first(struct outbox *outbox, uint64_t now_ms)
{
    struct worker *worker = outbox->worker;
    struct batch *batch = outbox->first;
    struct buf head = {0};
    struct reply_writer writer = {.out = &head, .protocol = 2};
    struct link *link = links_get(worker->links, outbox->peer);
    batch->number = batch->number != 0 ? batch->number : ++outbox->last_number;
    const bool has_epoch = node_feature_level(worker->node) >= LEVEL_BATCH_EPOCH;
    reply_array(&writer, (has_epoch ? 5 : 4) + 3 * (size_t)batch->count);
    reply_bulk_text(&writer, "torc.messages");
    reply_bulk_integer(&writer, (int64_t)worker->node->incarnation);
    reply_bulk_integer(&writer, worker->index);
    reply_bulk_integer(&writer, (int64_t)batch->number);
    if (has_epoch) {
        const struct hearer *hearer = worker->node->pubsub->hearer;
        reply_bulk_integer(&writer, (int64_t)atomic_load(&hearer->epochs[outbox->peer]));
    }
    outbox->request.deadline_ms = now_ms + ANSWER_LIMIT_MS;
    outbox->request.done = on_answer;
    outbox->sending = link != NULL && !head.failed &&
                      link_send(link, &outbox->request, FRAME_NO_SLOT, 0, buf_bytes(&head),
                                buf_bytes(&batch->messages)) == TORC_OK;
    outbox->again_at_ms = outbox->sending ? 0 : now_ms + AGAIN_MS;
    buf_deinit(&head);
}

static bool is_its_request(void *context, const struct link_request *request)
{
    return request == &((struct outbox *)context)->request;
}

/* The node is down: nobody waits for its answers any more. */
static void give_up(struct outbox *outbox)
{
    if (outbox->sending) {
        link_give_up(links_get(outbox->worker->links, outbox->peer), is_its_request, outbox);
    }
    while (outbox->first != NULL) {
        finish_first(outbox, (struct bytes){NULL, 0});
    }
}

void outboxes_step(struct worker *worker, uint64_t now_ms)
{
    const struct outboxes *outboxes = pubsub_worker_of(worker)->outboxes;
    for (struct outbox *at = outboxes == NULL ? NULL : outboxes->first; at != NULL; at = at->next) {
        if (at->first != NULL && is_gone(worker, at->peer)) {
            give_up(at);
        }
        if (at->first != NULL && !at->sending && now_ms >= at->again_at_ms) {
            send_first(at, now_ms);
        }
    }
}

bool outboxes_wait(const struct worker *worker)
{
    const struct outboxes *outboxes = pubsub_worker_of(worker)->outboxes;
    const struct outbox *at = outboxes == NULL ? NULL : outboxes->first;
    while (at != NULL && at->first == NULL) {
        at = at->next;
    }
    return at != NULL;
}

/* ---- adding ---- */

static struct outbox *outbox_of(struct worker *worker, uint16_t peer)
{
    struct pubsub_worker *own = pubsub_worker_of(worker);
    if (own->outboxes == NULL) {
        own->outboxes = calloc(1, sizeof(*own->outboxes));
    }
    if (own->outboxes != NULL && own->outboxes->by_peer[peer] == NULL) {
        struct outbox *outbox = calloc(1, sizeof(*outbox));
        if (outbox != NULL) {
            *outbox = (struct outbox){.worker = worker, .peer = peer, .next = own->outboxes->first};
            own->outboxes->by_peer[peer] = own->outboxes->first = outbox;
        }
    }
    if (own->outboxes == NULL || own->outboxes->by_peer[peer] == NULL) {
        stop_without_memory(worker);
    }
    return own->outboxes->by_peer[peer];
}

/* The batch that the next message joins. */
static struct batch *open_batch(struct outbox *outbox)
{
    struct batch *last = outbox->last;
    if (last != NULL && (last != outbox->first || last->number == 0) &&
        last->count < BATCH_MESSAGES_MAX && buf_size(&last->messages) < BATCH_BYTES_MAX) {
        return last;
    }
    struct batch *batch = calloc(1, sizeof(*batch));
    if (batch == NULL) {
        stop_without_memory(outbox->worker);
    }
    if (last == NULL) {
        outbox->first = batch;
    } else {
        last->next = batch;
    }
    outbox->last = batch;
    return batch;
}

static void add(struct outbox *outbox, const struct message *message, struct publishing *publishing)
{
    struct batch *batch = open_batch(outbox);
    struct reply_writer writer = {.out = &batch->messages, .protocol = 2};
    reply_bulk_integer(&writer, message->kind);
    reply_bulk(&writer, message->channel);
    reply_bulk(&writer, message->payload);
    buf_append(&batch->publishers, &publishing, sizeof(struct publishing *));
    batch->count++;
    if (batch->messages.failed || batch->publishers.failed) {
        stop_without_memory(outbox->worker);
    }
}

/* The next peer from `index` on that may have a listener; or the number of peers. */
static size_t next_listener(const struct worker *worker, const struct channel_places *places,
                            size_t index)
{
    const struct hearer *hearer = worker->node->pubsub->hearer;
    const size_t count = atomic_load_explicit(&worker->node->peers->count, memory_order_acquire);
    for (; index < count; index++) {
        const struct heard *heard =
            atomic_load_explicit(&hearer->heard[index], memory_order_acquire);
        if (heard != NULL && heard_has(heard, places) && !is_gone(worker, (uint16_t)index)) {
            break;
        }
    }
    return index;
}

void outbox_send(struct worker *worker, const struct message *message,
                 struct publishing *publishing)
{
    const size_t count = atomic_load_explicit(&worker->node->peers->count, memory_order_acquire);
    struct channel_places places;
    if (count == 0) {
        return;
    }
    channel_places_find(&places, message->kind, message->channel);
    for (size_t i = next_listener(worker, &places, 0); i < count;
         i = next_listener(worker, &places, i + 1)) {
        if (publishing != NULL) {
            publishing->missing++;
        }
        add(outbox_of(worker, (uint16_t)i), message, publishing);
    }
}

size_t outbox_reaches(const struct worker *worker, const struct message *message)
{
    const size_t count = atomic_load_explicit(&worker->node->peers->count, memory_order_acquire);
    struct channel_places places;
    size_t reached = 0;
    channel_places_find(&places, message->kind, message->channel);
    for (size_t i = next_listener(worker, &places, 0); i < count;
         i = next_listener(worker, &places, i + 1)) {
        reached++;
    }
    return reached;
}

void outboxes_destroy(struct worker *worker)
{
    struct pubsub_worker *own = pubsub_worker_of(worker);
    while (own->outboxes != NULL && own->outboxes->first != NULL) {
        struct outbox *outbox = own->outboxes->first;
        own->outboxes->first = outbox->next;
        while (outbox->first != NULL) {
            finish_first(outbox, (struct bytes){NULL, 0});
        }
        free(outbox);
    }
    free(own->outboxes);
    own->outboxes = NULL;
}
