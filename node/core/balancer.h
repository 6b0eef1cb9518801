/*
 * Measures the workers' loads, has balance.h decide, and publishes the decisions. The workers carry
 * them out: see requests/client/client_move.h and replicas/stream_sender.h.
 *
 * A load is CPU time, not the time between two sleeps: a worker that waits for a core would gain
 * nothing from more workers.
 */
#ifndef TORC_NODE_CORE_BALANCER_H
#define TORC_NODE_CORE_BALANCER_H

#include "node/core/balance.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct node;
struct worker;

/* What nodes ask of each other, over their trunks. Any thread. */
struct width_exchange {
    /* This node's need, for all peers. It changes each round, so that it is sent again. 0 = none.
     */
    _Atomic uint32_t told;
    _Atomic uint64_t asked_workers, asked_senders; /* bit n - 1: a peer has asked for n */
};

/* The bytes of `told`. */
enum { TOLD_SENDERS_SHIFT = 0, TOLD_WORKERS_SHIFT = 8, TOLD_ROUND_SHIFT = 16 };

/* Zeroed: all workers are in use, and each sends its own streams. */
struct balancer {
    /* any thread */
    struct width_exchange exchange;
    _Atomic unsigned fixed_workers, fixed_senders; /* DEBUG WORKERS: see struct balance_round */
    _Atomic unsigned workers, senders;             /* in use; 0 = all */
    _Atomic int clocks[WORKERS_MAX]; /* see thread_cpu_clock; 0 = the thread has not begun */
    _Atomic unsigned loads[WORKERS_MAX];

    /* worker 0 */
    struct balance balance;
    uint16_t round;
    uint64_t began_us;                                  /* the round; monotonic clock */
    uint64_t cpu_ns[WORKERS_MAX], busy_us[WORKERS_MAX]; /* at that time */
    uint64_t refill_bytes;
};

/* A worker's part. */
struct worker_moves {
    _Atomic uint32_t order; /* see balancer_order; 0 = none; any thread */
    uint16_t round;         /* of `credit` */
    unsigned credit;        /* see balance_chooses */
};

/* Each worker's thread calls it first. */
void balancer_enter(struct worker *worker);
/* A job of worker 0. */
void balancer_tick(struct worker *worker, uint64_t now_ms);
/* Any thread. */
struct width balancer_width(const struct node *node);
/* Decodes worker_moves.order. *round tells it from the orders of other rounds. */
struct move_order balancer_order(uint32_t word, uint16_t *round);
/* Any thread. A peer needs this node to use so many workers and senders. Each is at least 1. */
void width_exchange_hear(struct width_exchange *exchange, struct width asked);

#endif
