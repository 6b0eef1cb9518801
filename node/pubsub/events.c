#include "node/pubsub/events.h"

#include "base/linked_list.h"
#include "node/commands/held_messages.h"
#include "node/core/peers.h"
#include "node/os/clock.h"
#include "node/pubsub/outbox.h"
#include "node/pubsub/publish.h"
#include "node/pubsub/pubsub.h"

#include <stdlib.h>
#include <time.h>

#define KEPT_MS 5000 /* how long events are kept while the node cannot publish */
#define QUEUED_BYTES_MAX (1024u * 1024)
#define CATCH_UP_MS 20           /* the longest wait in one round, in case worker 0 is stuck */
#define EXCLUDING_BATCHES_MAX 64 /* limits the time and memory that one subscription takes */

/* The events that were queued in one round of the loop. Only worker 0 frees a batch. */
struct event_batch {
    struct event_batch *next, *previous;
    struct answer answer; /* has the events as its messages */
    uint64_t deadline_ms; /* monotonic */

    /* who gets the events; other workers may set these while worker 0 publishes */
    _Atomic uint64_t last_subscription;
    _Atomic(struct former_interest *) former;
};

static bool has_queued(const struct worker *worker)
{
    return worker->index == 0 && event_queue_size(&worker->node->event_queue) > 0;
}

/* Turns the queued events into a batch. False if there are none. */
static bool take_queued_locked(struct worker *worker, uint64_t now_ms)
{
    struct pubsub *pubsub = worker->node->pubsub;
    if (event_queue_size(&worker->node->event_queue) == 0) {
        return false;
    }
    struct event_batch *batch = calloc(1, sizeof(*batch));
    if (batch == NULL) {
        log_error(&worker->node->log, "out of memory for keyspace events: stopping");
        abort();
    }
    batch->deadline_ms = now_ms + KEPT_MS;
    atomic_init(&batch->last_subscription, ALL_SUBSCRIPTIONS);
    event_queue_take(&worker->node->event_queue, &batch->answer);
    LIST_APPEND(pubsub->events, batch, next, previous);
    atomic_store(&pubsub->has_events, true);
    return true;
}

/* Backpressure: many workers can raise events faster than worker 0 publishes them. */
static void let_publisher_catch_up(const struct worker *worker)
{
    const struct event_queue *queue = &worker->node->event_queue;
    for (int i = 0; i < CATCH_UP_MS && event_queue_size(queue) > QUEUED_BYTES_MAX; i++) {
        nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
    }
}

/* Returns the next batch, or NULL. */
static struct event_batch *drop_first(struct pubsub *pubsub)
{
    spin_lock(&pubsub->events_lock);
    struct event_batch *batch = pubsub->events;
    LIST_REMOVE(pubsub->events, batch, next, previous);
    struct event_batch *next_batch = pubsub->events;
    atomic_store(&pubsub->has_events, next_batch != NULL);
    spin_unlock(&pubsub->events_lock);
    for (struct former_interest *at = atomic_load(&batch->former); at != NULL;) {
        struct former_interest *next = at->next;
        free(at);
        at = next;
    }
    answer_deinit(&batch->answer);
    free(batch);
    return next_batch;
}

/* Excludes all later subscriptions at this node. Returns the last one that gets the batch. */
static uint64_t close_audience(const struct pubsub *pubsub, struct event_batch *batch)
{
    uint64_t open = ALL_SUBSCRIPTIONS;
    (void)atomic_compare_exchange_strong(&batch->last_subscription, &open,
                                         atomic_load(&pubsub->last_subscription));
    return atomic_load(&batch->last_subscription);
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
    const uint64_t last_subscription = close_audience(worker->node->pubsub, batch);
    struct message message;
    struct reader reader;
    reader_init(&reader, buf_bytes(&batch->answer.messages));
    while (message_next(&reader, &message)) {
        message.source = MESSAGE_OWN_EVENT;
        (void)deliver_here(worker, &message, last_subscription);
        outbox_send(worker, &message, NULL, &batch->former);
    }
    return true;
}

void events_publish(struct worker *worker, uint64_t now_ms)
{
    struct pubsub *pubsub = worker->node->pubsub;
    event_queue_add(worker);
    if (worker->index != 0) {
        let_publisher_catch_up(worker);
        return;
    }
    spin_lock(&pubsub->events_lock);
    (void)take_queued_locked(worker, now_ms);
    struct event_batch *batch = pubsub->events;
    spin_unlock(&pubsub->events_lock);
    while (batch != NULL && finish(worker, batch, now_ms)) {
        batch = drop_first(pubsub);
    }
}

bool events_are_new(const struct worker *worker)
{
    return messages_exist(&worker->new_events.messages) || has_queued(worker);
}

static bool has_batches(const struct worker *worker)
{
    return worker->index == 0 && atomic_load(&worker->node->pubsub->has_events);
}

bool events_wait(const struct worker *worker)
{
    return events_are_new(worker) || has_batches(worker) ||
           event_queue_size(&worker->node->event_queue) > QUEUED_BYTES_MAX;
}

void events_drop(struct worker *worker)
{
    while (has_batches(worker)) {
        (void)drop_first(worker->node->pubsub);
    }
}

/* ---- those who subscribe after a write ---- */

/* Without memory the peer gets the events. Both locks held. */
static void save_interest_locked(const struct pubsub *pubsub, struct event_batch *batch,
                                 uint16_t peer)
{
    const struct heard *heard = atomic_load(&pubsub->receiver->heard[peer]);
    struct former_interest *list = atomic_load(&batch->former);
    if (heard == NULL || former_interest_find(list, peer) != NULL) {
        return;
    }
    struct former_interest *former = malloc(sizeof(*former));
    if (former != NULL) {
        former->next = list;
        former->peer = peer;
        former->heard = *heard;
        atomic_store(&batch->former, former);
    }
}

/* Excludes the later subscriptions at a node from the acknowledged batches. PEER_NONE = this node.
 */
static void exclude_later(struct worker *worker, uint16_t peer)
{
    struct pubsub *pubsub = worker->node->pubsub;
    spin_lock(&pubsub->events_lock);
    const bool has_taken = take_queued_locked(worker, clock_monotonic_ms());
    struct event_batch *batch = pubsub->events;
    for (unsigned i = 0; batch != NULL && i < EXCLUDING_BATCHES_MAX; i++, batch = batch->next) {
        if (ack_set_state(&batch->answer.acks, 0) != ACKS_DONE) {
            break; /* a subscriber gets all events from some point on, without a gap */
        }
        if (peer == PEER_NONE) {
            (void)close_audience(pubsub, batch);
        } else {
            save_interest_locked(pubsub, batch, peer);
        }
    }
    spin_unlock(&pubsub->events_lock);
    if (has_taken) {
        worker_wake(worker->node->workers[0]);
    }
}

void events_exclude_new_subscribers(struct worker *worker)
{
    exclude_later(worker, PEER_NONE);
}

void events_exclude_new_interest(struct worker *worker, uint16_t peer)
{
    /* Otherwise the peer may be announcing subscriptions that it has confirmed long ago. */
    if (publish_is_possible(worker)) {
        exclude_later(worker, peer);
    }
}
