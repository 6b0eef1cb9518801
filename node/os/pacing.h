/*
 * Batches requests by slowing a worker's loop down a little. With few requests in a round of the
 * loop, each bears a large share of the round's system calls and wake-ups. Pure; one thread.
 *
 * With many busy clients, the worker sleeps for the rest of a short interval, like interrupt
 * coalescing in a network card. It does not sleep while there is much traffic from other nodes,
 * because a forwarded request passes through several rounds, and would be delayed in each.
 */
#ifndef TORC_NODE_OS_PACING_H
#define TORC_NODE_OS_PACING_H

#include <stdbool.h>
#include <stdint.h>

/* The interval is computed from the previous window of this length. */
#define PACING_WINDOW_US 10000

/* Zeroed = no interval. */
struct pacing {
    uint32_t interval_us;
    uint32_t window;                   /* number of the present window */
    uint64_t began_us;                 /* of the window */
    uint32_t clients;                  /* different clients that have sent in the window */
    uint32_t from_clients, from_peers; /* receives in the window */
};

/* Counts a receive. `last_window` belongs to the connection, and begins at 0. */
static inline void pacing_note(struct pacing *pacing, uint32_t *last_window, bool from_peer)
{
    pacing->from_peers += from_peer;
    pacing->from_clients += !from_peer;
    pacing->clients += !from_peer && *last_window != pacing->window + 1;
    *last_window = pacing->window + 1;
}

/* Call it each round. Returns the least time from the start of one round to the next: 0, or at
 * most `limit_us`. */
uint32_t pacing_interval_us(struct pacing *pacing, uint64_t now_us, uint32_t limit_us);

#endif
