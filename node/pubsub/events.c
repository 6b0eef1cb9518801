#include "node/pubsub/events.h"

#include "base/list.h"
#include "node/commands/messages.h"
#include "node/os/clock.h"
#include "node/pubsub/delivery.h"
#include "node/pubsub/publish.h"
#include "node/pubsub/pubsub.h"

#include <stdlib.h>

#define KEPT_MS 5000 /* while the node cannot publish */

/* The events of one round of a worker's loop, or of one task of a helper. */
struct event_batch {
    struct pubsub_mail base; /* must be first */
    struct event_batch *next, *previous;
    struct answer answer; /* has the events as its messages */
    uint64_t deadline_ms; /* monotonic */
};

static void append(struct worker *worker, struct pubsub_mail *mail)
{
    struct event_batch *batch = (struct event_batch *)mail;
    LIST_APPEND(pubsub_worker_of(worker)->events, batch, next, previous);
}

static struct event_batch *take_new(struct worker *thread)
{
    struct event_batch *batch = calloc(1, sizeof(*batch));
    if (batch == NULL) {
        log_error(&thread->node->log, "out of memory for keyspace events: stopping");
        abort();
    }
    batch->base.open = append;
    batch->deadline_ms = clock_monotonic_ms() + KEPT_MS;
    answer_move(&batch->answer, &thread->new_events);
    return batch;
}

void events_hand_over(struct worker *helper, struct worker *worker)
{
    mailbox_post(&pubsub_worker_of(worker)->mail, &take_new(helper)->base.mail);
}

static void drop_first(struct pubsub_worker *own)
{
    struct event_batch *batch = own->events;
    LIST_REMOVE(own->events, batch, next, previous);
    answer_deinit(&batch->answer);
    free(batch);
}

/* False: it has to wait. */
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
        publish_message(worker, &message, NULL);
    }
    return true;
}

void events_publish(struct worker *worker, uint64_t now_ms)
{
    struct pubsub_worker *own = pubsub_worker_of(worker);
    if (buf_size(&worker->new_events.messages) > 0) {
        append(worker, &take_new(worker)->base);
    }
    while (own->events != NULL && finish(worker, own->events, now_ms)) {
        drop_first(own);
    }
}

bool events_wait(const struct worker *worker)
{
    return buf_size(&worker->new_events.messages) > 0 || pubsub_worker_of(worker)->events != NULL;
}

void events_drop(struct worker *worker)
{
    while (pubsub_worker_of(worker)->events != NULL) {
        drop_first(pubsub_worker_of(worker));
    }
}
