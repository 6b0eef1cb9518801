/*
 * What each thread keeps of a store's state for itself, because all threads would write it at most
 * commands. Like an allocator's cache it belongs to the thread, so that no caller needs a context.
 */
#ifndef TORC_NODE_STORE_KEYS_STORE_THREAD_H
#define TORC_NODE_STORE_KEYS_STORE_THREAD_H

#include <stdint.h>

#define HELD_STORES 2 /* a node has so many */

struct store;

struct store_thread {
    uint64_t noise; /* state of the random numbers for STAMP_FREQUENCY */
    /* Changes that are not yet in store_memory. A thread that works in batches may name its stores
     * here. It then calls store_post_memory after each batch. */
    struct held_memory {
        struct store *store; /* NULL = none */
        int64_t bytes;
    } held[HELD_STORES];
};

/* The calling thread's. In a file of its own, so that the simulator can replace it. */
struct store_thread *store_thread(void);
/* Adds what this thread has held back to the totals of its stores. */
void store_post_memory(void);

#endif
