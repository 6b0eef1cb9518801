/*
 * How a worker gets more requests into each round of its loop. With few in a round, they bear all
 * of its system calls and wake-ups. Pure; one thread.
 *
 * With many busy clients it sleeps for the rest of a short interval, as a network card delays its
 * interrupts. Not while other nodes take part, because a request passes several rounds then.
 */
#ifndef TORC_NODE_OS_PACING_H
#define TORC_NODE_OS_PACING_H

#include <stdbool.h>
#include <stdint.h>

#define PACING_WINDOW_US 10000 /* each interval follows from the window before it */

/* Zeroed = no interval. */
struct pacing {
    uint32_t interval_us;
    uint32_t window;                   /* its number */
    uint64_t began_us;                 /* of the window */
    uint32_t clients;                  /* different ones that have sent in it */
    uint32_t from_clients, from_peers; /* receives */
};

/* Counts a receive. `mark` belongs to the connection, and begins at 0. */
static inline void pacing_note(struct pacing *pacing, uint32_t *mark, bool from_peer)
{
    pacing->from_peers += from_peer;
    pacing->from_clients += !from_peer;
    pacing->clients += !from_peer && *mark != pacing->window + 1;
    *mark = pacing->window + 1;
}

/* Call it each round. Returns the least time from the start of one round to the next: 0, or at
 * most `limit_us`. */
uint32_t pacing_interval_us(struct pacing *pacing, uint64_t now_us, uint32_t limit_us);

#endif
