/*
 * What each thread keeps of a store's state for itself, because all threads would write it at most
 * commands. Like an allocator's cache it belongs to the thread, so that no caller needs a context.
 */
#ifndef TORC_NODE_STORE_KEYS_STORE_THREAD_H
#define TORC_NODE_STORE_KEYS_STORE_THREAD_H

#include <stdint.h>

#define HELD_STORES 2 /* a node has so many */

struct eviction;
struct offer;
struct store;

struct store_thread {
    uint64_t noise; /* state of the random numbers for STAMP_FREQUENCY */
    /* Changes that are not yet in store_memory. */
    struct held_memory {
        struct store *store; /* NULL = none */
        int64_t bytes;
    } held[HELD_STORES];
    /* Changes that are not yet in the clock and the share of S3-FIFO. */
    struct held_ticks {
        struct eviction *eviction; /* NULL = none */
        uint32_t count;
        int64_t share;
    } ticks;
    struct offer *offer; /* a buffer that a large string may adopt; usually NULL */
};

/* The calling thread's. In a file of its own, so that the simulator can replace it. */
struct store_thread *store_thread(void);
/* From now on this thread may hold back changes of these stores until store_end_batch. */
void store_begin_batches(struct store *store, struct store *beside);
void store_end_batch(void);
/* Internal to the store: applies the changes, and clears them. */
void eviction_post(struct held_ticks *ticks);

#endif
