/*
 * The highest SETTLED that this node has heard from each *sender* of request IDs, in any slot: see
 * outcomes.h. A sender has a small number, so that a slot can remember it in one bit. It keeps that
 * number while some slot retains it. Pure; any thread. There is no lock, because every write with a
 * request ID comes here.
 *
 *      origin ─► a bucket with up to SENDERS_IN_BUCKET numbers ─► struct known_sender
 */
#ifndef TORC_REPLICATION_SENDERS_H
#define TORC_REPLICATION_SENDERS_H

#include "base/limits.h"

#include <stdatomic.h>
#include <stdint.h>

/* A further sender gets no number, so its outcomes stay in each slot until they have aged. The
 * simulators have few slots, and so they meet this limit. */
#define SENDERS_MAX SLOT_COUNT
#define SENDERS_IN_BUCKET 4
#define SENDER_NONE 0 /* numbers begin at 1 */

struct known_sender {
    _Atomic uint64_t origin;
    _Atomic uint64_t settled;
    _Atomic uint64_t references;                     /* 0 = not in use */
    char padding[CACHE_LINE - 3 * sizeof(uint64_t)]; /* senders write at different workers */
};

/* Zeroed = empty. */
struct senders {
    struct known_sender items[SENDERS_MAX]; /* by number - 1 */
    _Atomic uint64_t buckets[SENDERS_MAX];  /* each has 16 bits for each of its numbers */
    _Atomic uint32_t taken[SENDERS_MAX / 32];
};

/* Returns the origin's number, retained; a new origin gets the lowest that is free. SENDER_NONE:
 * there is no room. Two threads that add one origin at the same moment may get two numbers. */
uint16_t senders_retain(struct senders *senders, uint64_t origin);
/* SENDER_NONE is allowed. */
void senders_release(struct senders *senders, uint16_t number);
/* Fills in the numbers that may be the origin's, and SENDER_NONE for the rest. A number that the
 * caller has retained for this origin is among them. */
void senders_candidates(const struct senders *senders, uint64_t origin,
                        uint16_t numbers[SENDERS_IN_BUCKET]);

/* For the next three, the caller has retained the number. */

static inline uint64_t senders_origin(const struct senders *senders, uint16_t number)
{
    return atomic_load(&senders->items[number - 1].origin);
}

/* It never falls. */
static inline uint64_t senders_settled(const struct senders *senders, uint16_t number)
{
    return atomic_load(&senders->items[number - 1].settled);
}

static inline void senders_hear(struct senders *senders, uint16_t number, uint64_t settled)
{
    _Atomic uint64_t *highest = &senders->items[number - 1].settled;
    uint64_t known = atomic_load(highest);
    while (known < settled && !atomic_compare_exchange_strong(highest, &known, settled)) {
    }
}

#endif
