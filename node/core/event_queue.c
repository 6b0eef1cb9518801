#include "node/core/event_queue.h"

#include "node/commands/held_messages.h"
#include "node/core/worker.h"

void event_queue_add(struct worker *thread)
{
    struct node *node = thread->node;
    struct event_queue *queue = &node->event_queue;
    struct answer *added = &thread->new_events;
    if (!messages_exist(&added->messages)) {
        return;
    }
    spin_lock(&queue->lock);
    const bool was_empty = buf_size(&queue->events.messages) == 0;
    messages_move(&added->messages, 0, &queue->events.messages);
    answer_join(&queue->events, added);
    atomic_store(&queue->size, buf_size(&queue->events.messages));
    spin_unlock(&queue->lock);
    buf_reset(&added->messages, WORKER_BUFFER_KEPT);
    if (was_empty && thread != node->workers[0]) {
        worker_wake(node->workers[0]);
    }
}

void event_queue_take(struct event_queue *queue, struct answer *out)
{
    spin_lock(&queue->lock);
    answer_move(out, &queue->events);
    atomic_store(&queue->size, 0);
    spin_unlock(&queue->lock);
}
