/*
 * Computes how long a silent member stays suspect before gossip declares it dead, after Lifeguard
 * (section IV-B, "Local Health Aware Suspicion"). The time starts long, and shrinks logarithmically
 * with each further member that suspects the same member on its own. Values only: the caller owns
 * them.
 */
#ifndef TORC_RING_GOSSIP_SUSPICION_H
#define TORC_RING_GOSSIP_SUSPICION_H

#include "base/attributes.h"
#include "ring/node_id.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* With so many confirmations by other members the suspicion has its least duration. */
#define GOSSIP_CONFIRMATIONS_MAX 3
#define GOSSIP_SUSPICION_PERIODS_MIN 4 /* least duration, in periods; longer above ten members */
#define GOSSIP_SUSPICION_CALLS 6       /* pings to the suspect before it is declared dead */
#define GOSSIP_SUSPICION_MAX_FACTOR 6  /* longest duration, as a multiple of the least */

struct gossip_suspicion {
    uint64_t started_ms;
    uint64_t deadline_ms;          /* when the suspect is declared dead */
    uint64_t min_ms, max_ms;       /* least and longest duration */
    unsigned calls;                /* last calls made: see gossip_suspicion_call_is_due */
    unsigned confirmations_wanted; /* for the least duration; fewer in a small cluster */
    size_t accuser_count;
    struct node_id accusers[1 + GOSSIP_CONFIRMATIONS_MAX]; /* distinct */
};

/* Returns log2(value) in thousandths, at most 87 too low: it is linear between powers of two. value
 * > 0. */
uint32_t gossip_log2_milli(uint32_t value);

/* Begins a suspicion. `live_count` counts the members that are alive or suspect, this node and the
 * suspect included. */
void gossip_suspicion_start(struct gossip_suspicion *suspicion, const struct node_id *accuser,
                            size_t live_count, uint32_t period_ms, uint64_t now_ms);
/* Adds an accuser, which shortens the suspicion; half of the least duration is left. False if it
 * does not count: it is known already, or there are enough. True: the caller should pass the
 * suspicion on again. */
bool gossip_suspicion_confirm(struct gossip_suspicion *suspicion, const struct node_id *accuser,
                              uint64_t now_ms) TORC_MUST_USE;

/* True if the suspect should be pinged once more before it is declared dead: these pings are spread
 * over the second half of its time. The caller counts them in `calls`. */
bool gossip_suspicion_call_is_due(const struct gossip_suspicion *suspicion, uint64_t now_ms);

#endif
