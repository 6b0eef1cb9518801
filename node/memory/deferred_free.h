/*
 * Frees big values in small steps, like lazy freeing in Redis. A value is first unlinked from its
 * slot, so it delays nobody (see store_free_some). All workers share the rest of the work: each
 * has a job for it, which runs more often while memory is short or much is waiting to be freed.
 * Huge amounts go to a helper, if one is idle.
 */
#ifndef TORC_NODE_MEMORY_DEFERRED_FREE_H
#define TORC_NODE_MEMORY_DEFERRED_FREE_H

#include "node/core/node.h"

#include <stdbool.h>

struct argument_list;
struct worker;

/* The number of keys that wait to be freed. Any thread. */
static inline uint64_t node_objects_freeing(const struct node *node)
{
    return store_objects_left(node->store) + store_objects_left(node->incoming_store);
}
/* True while freeing is urgent: much is waiting that no helper frees, or memory is short. Any
 * thread. */
bool deferred_free_is_behind(const struct node *node);
/* True if memory waits to be freed, and the workers have to do it. Any thread. */
bool deferred_free_needs_ticks(const struct node *node);
/* A job of each worker. No slot lock may be held; the same holds for the functions below. */
void deferred_free_tick(struct worker *worker, uint64_t now_ms, uint64_t deadline_us);
/* Called before a write while memory is short. Takes at most a millisecond, and at most half of the
 * time if writes follow one another closely. */
void deferred_free_make_room(struct worker *worker);
/* Called when freeing is behind, before a worker sleeps that was busy for `busy_us`. Frees for the
 * same time, so that no worker creates garbage faster than it frees it. The limit is a millisecond,
 * or a quarter of a second while memory is short. In a full node it frees for at least a
 * millisecond. */
void deferred_free_keep_up(struct worker *worker, uint64_t busy_us);
/* Like buf_deinit, for a buffer that may be huge. */
void deferred_free_buffer(struct worker *worker, struct buf *buffer);
/* Like argument_list_trim, for a list that may be huge. */
void deferred_free_arguments(struct worker *worker, struct argument_list *list);

#endif
