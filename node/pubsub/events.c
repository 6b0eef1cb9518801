#include "node/pubsub/events.h"

#include "base/linked_list.h"
#include "node/commands/held_messages.h"
#include "node/pubsub/publish.h"
#include "node/pubsub/pubsub.h"

#include <stdlib.h>
#include <time.h>

#define KEPT_MS 5000 /* how long events are kept while the node cannot publish */
#define QUEUED_BYTES_MAX (1024u * 1024)
#define CATCH_UP_MS 20 /* the longest wait in one round, in case worker 0 is stuck */

/* The events that were queued in one round of the loop. */
struct event_batch {
    struct event_batch *next, *previous;
    struct answer answer; /* has the events as its messages */
    uint64_t deadline_ms; /* monotonic */
};

static bool has_queued(const struct worker *worker)
{
    return worker->index == 0 && event_queue_size(&worker->node->event_queue) > 0;
}

static void take_queued(struct worker *worker, uint64_t now_ms)
{
    struct event_batch *batch = calloc(1, sizeof(*batch));
    if (batch == NULL) {
        log_error(&worker->node->log, "out of memory for keyspace events: stopping");
        abort();
    }
    batch->deadline_ms = now_ms + KEPT_MS;
    event_queue_take(&worker->node->event_queue, &batch->answer);
    LIST_APPEND(pubsub_worker_of(worker)->events, batch, next, previous);
}

/* Backpressure: many workers can raise events faster than worker 0 publishes them. */
static void let_publisher_catch_up(const struct worker *worker)
{
    const struct event_queue *queue = &worker->node->event_queue;
    for (int i = 0; i < CATCH_UP_MS && event_queue_size(queue) > QUEUED_BYTES_MAX; i++) {
        nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
    }
}

static void drop_first(struct pubsub_worker *own)
{
    struct event_batch *batch = own->events;
    LIST_REMOVE(own->events, batch, next, previous);
    answer_deinit(&batch->answer);
    free(batch);
}

/* Publishes or gives up the batch. False: it has to wait longer. */
static bool finish(struct worker *worker, struct event_batch *batch, uint64_t now_ms)
{
    const enum ack_state state = answer_state(&batch->answer, worker, true);
    if (state != ACKS_DONE) {
        return state == ACKS_FAILED;
    }
    if (!publish_is_possible(worker)) {
        return now_ms >= batch->deadline_ms;
    }
    struct message message;
    struct reader reader;
    reader_init(&reader, buf_bytes(&batch->answer.messages));
    while (message_next(&reader, &message)) {
        message.source = MESSAGE_OWN_EVENT;
        publish_message(worker, &message, NULL);
    }
    return true;
}

void events_publish(struct worker *worker, uint64_t now_ms)
{
    struct pubsub_worker *own = pubsub_worker_of(worker);
    event_queue_add(worker);
    if (has_queued(worker)) {
        take_queued(worker, now_ms);
    } else if (worker->index != 0) {
        let_publisher_catch_up(worker);
    }
    while (own->events != NULL && finish(worker, own->events, now_ms)) {
        drop_first(own);
    }
}

bool events_are_new(const struct worker *worker)
{
    return messages_exist(&worker->new_events.messages) || has_queued(worker);
}

bool events_wait(const struct worker *worker)
{
    return events_are_new(worker) || pubsub_worker_of(worker)->events != NULL ||
           event_queue_size(&worker->node->event_queue) > QUEUED_BYTES_MAX;
}

void events_drop(struct worker *worker)
{
    while (pubsub_worker_of(worker)->events != NULL) {
        drop_first(pubsub_worker_of(worker));
    }
}
