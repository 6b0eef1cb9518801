/*
 * The queues in which blocking commands wait for a slot's keys. Each key of each database has a
 * queue, and the waiter that has waited longest is first. This module knows nothing of commands,
 * clients or clocks. A slot's `struct waiters` is created for the first waiter and freed with the
 * last, so that a slot without waiters costs one pointer. The caller holds the slot's lock.
 *
 *      waiters ─► queue of a key ─► place ─► place ─► ...
 *                                     │        │
 *                                  waiter   waiter     one place for each of its keys
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_WAITERS_H
#define TORC_NODE_REQUESTS_MACHINE_WAITERS_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct waiter_queue;
struct waiters;

struct waiter_place {
    struct waiter *waiter;
    struct waiter_queue *queue;
    struct waiter_place *next, *previous;
};

/* Embed it in the waiting command, and do not move it while it is queued. Zeroed = not queued. */
struct waiter {
    uint64_t since_ms; /* by any clock that all waiters share */
    bool queued;
    size_t place_count;
    struct waiter_place *places; /* while queued: `single`, or owned */
    struct waiter_place single;
};

/* Makes the waiter wait for these keys of a database, behind all that have waited as long or
 * longer. It must not be queued. Creates *waiters if that is NULL. Copies the keys. 0, or
 * TORC_ENOMEM (nothing changed). */
int waiters_add(struct waiters **waiters, struct waiter *waiter, uint16_t database,
                const struct bytes *keys, size_t count) TORC_MUST_USE;
/* Takes the waiter out of all its queues. Sets *waiters to NULL if it was the last one. */
void waiters_remove(struct waiters **waiters, struct waiter *waiter);

/* The first place in a key's queue; NULL if nobody waits for the key. `hash` is its key_hash.
 * Removing one waiter leaves the places of the others valid. */
struct waiter_place *waiters_first(const struct waiters *waiters, uint16_t database,
                                   struct bytes key, uint64_t hash);
/* Any waiter; NULL if there is none. */
struct waiter *waiters_any(const struct waiters *waiters);

#define KEPT_TICKETS 4

/* The tickets of the last waiters for which values were kept, the newest first; 0 = none. */
struct tickets {
    uint16_t of[KEPT_TICKETS];
};

/* Values of a key that are reserved for waiters that have left the queue to fetch them: see
 * blocking.h. The caller maintains these fields; they are zero in a new queue. */
struct kept_values {
    size_t count;
    size_t present;    /* values that the key had when this was set */
    uint64_t until_ms; /* by any clock; 0 = nothing is kept */
    unsigned turns;    /* reservations that have expired since a value was last taken */
    struct tickets tickets;
    size_t if_gone; /* waiters that are also woken when the key is deleted */
    bool is_mixed;  /* the queue has had waiters that would get different entries */
};

/* The kept values of the queue that contains `place`. */
struct kept_values *waiters_kept(const struct waiter_place *place);
/* Finds the next queue whose reservation has expired by now_ms, and ends that reservation. Returns
 * the queue's first place; NULL if there are no more. Begin with *at = 0. Sets *later if other
 * queues still have reservations. */
struct waiter_place *waiters_stop_keeping(const struct waiters *waiters, uint64_t now_ms,
                                          size_t *at, bool *later);

#endif
