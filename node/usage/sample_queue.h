/*
 * Takes samples from all threads to the one that evaluates them, in order and without a lock: a
 * bounded queue with a turn in each place, after Dmitry Vyukov. Nobody ever waits for it.
 */
#ifndef TORC_NODE_USAGE_SAMPLE_QUEUE_H
#define TORC_NODE_USAGE_SAMPLE_QUEUE_H

#include "node/usage/hit_curve.h"
#include "node/usage/key_pattern.h"

#include <stdalign.h>
#include <stdatomic.h>

#ifndef SAMPLE_QUEUE_SIZE /* the simulator's nodes are tiny */
#define SAMPLE_QUEUE_SIZE 512
#endif

struct sample {
    /* With n the round of the queue: 2n while the place is free or being filled, then 2n + 1. */
    alignas(CACHE_LINE) _Atomic uint64_t turn;
    struct sampled_use use;
    bool for_curve;
    uint8_t weight;    /* the uses that it stands for among the prefixes; 0 = it is not for them */
    uint8_t name_size; /* only for the prefixes */
    char name[PATTERN_NAME_SIZE];
};

/* Zeroed: empty. */
struct sample_queue {
    alignas(CACHE_LINE) _Atomic uint64_t added; /* any thread */
    alignas(CACHE_LINE) uint64_t taken;         /* the one thread that takes samples */
    struct sample samples[SAMPLE_QUEUE_SIZE];
};

/* A place to fill and to pass to sample_queue_add; NULL if the queue is full. *number counts the
 * samples. */
static inline struct sample *sample_queue_claim(struct sample_queue *queue, uint64_t *number)
{
    *number = atomic_load_explicit(&queue->added, memory_order_relaxed);
    for (;;) {
        struct sample *sample = &queue->samples[*number % SAMPLE_QUEUE_SIZE];
        if (atomic_load_explicit(&sample->turn, memory_order_acquire) <
            *number / SAMPLE_QUEUE_SIZE * 2) {
            return NULL;
        }
        if (atomic_compare_exchange_weak_explicit(&queue->added, number, *number + 1,
                                                  memory_order_relaxed, memory_order_relaxed)) {
            return sample;
        }
    }
}

static inline void sample_next_turn(struct sample *sample)
{
    atomic_store_explicit(&sample->turn,
                          atomic_load_explicit(&sample->turn, memory_order_relaxed) + 1,
                          memory_order_release);
}

static inline void sample_queue_add(struct sample *sample)
{
    sample_next_turn(sample);
}

/* The oldest sample; NULL if there is none, or if it is still being filled. */
static inline struct sample *sample_queue_first(struct sample_queue *queue)
{
    struct sample *sample = &queue->samples[queue->taken % SAMPLE_QUEUE_SIZE];
    return atomic_load_explicit(&sample->turn, memory_order_acquire) % 2 == 1 ? sample : NULL;
}

static inline void sample_queue_drop_first(struct sample_queue *queue)
{
    sample_next_turn(&queue->samples[queue->taken++ % SAMPLE_QUEUE_SIZE]);
}

#endif
