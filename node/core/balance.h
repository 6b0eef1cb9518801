/*
 * Decides how many workers a node uses, and which clients move. A worker with few clients has small
 * batches, and so more packets and wake-ups for each request. So the work is kept on few workers.
 *
 *      worker   0 .. senders - 1      .. workers - 1      .. worker_count - 1
 *               clients and streams   clients             only clients that may not move
 *
 * Both numbers rise at once and fall slowly. A peer's worker i talks to worker i of this node, so
 * a node can spread the work that peers give it only by asking them to spread theirs.
 *
 * Pure: balancer.h gives it the loads once a round, and carries its decisions out.
 */
#ifndef TORC_NODE_CORE_BALANCE_H
#define TORC_NODE_CORE_BALANCE_H

#include "base/limits.h"

#include <stdbool.h>
#include <stdint.h>

#define BALANCE_CORE 1000u     /* the load of a worker that never sleeps */
#define BALANCE_SHARE_ALL 256u /* of a worker's clients */
#ifndef BALANCE_CALM_ROUNDS
#define BALANCE_CALM_ROUNDS 10u /* before fewer workers are used */
#endif

struct width {
    unsigned workers; /* in use */
    unsigned senders; /* those of them that send the replication streams */
};

/* The highest value of the last rounds. */
struct recent_peak {
    unsigned value, rounds_left;
};

/* A worker is to give this share of its active clients to another one. Share 0 = none. */
struct move_order {
    unsigned share, to;
};

struct balance_round {
    unsigned loads[WORKERS_MAX]; /* each worker's CPU time, in thousandths of the round */
    struct width asked;          /* the most that a peer has asked for; 0 = nothing */
    struct width fixed;          /* use so many, whatever the load; 0 = by the load */
    bool needs_all;              /* the loads are unknown */
    bool refills;                /* slots are being sent whole */
};

struct balance {
    struct width needed; /* for this node's own load; the peers are asked for it */
    struct width used;
    struct move_order orders[WORKERS_MAX];
    /* private */
    unsigned worker_count;
    struct recent_peak asked_workers, asked_senders, refill_senders;
    unsigned calm_rounds, calm_load; /* in a row without a saturated worker; their sum */
    unsigned uneven_rounds;          /* in a row with a saturated worker beside an idle one */
    unsigned easy_rounds;            /* in a row without a saturated sender */
};

void balance_init(struct balance *balance, unsigned worker_count);
/* Sets `needed`, `used` and `orders`. */
void balance_decide(struct balance *balance, const struct balance_round *round);

/* Chooses a share of the clients that are active in a round. A worker sets *credit to
 * BALANCE_CREDIT when the round begins, and asks once for each client. It is just under a half, so
 * that the count is rounded, and a worker in use keeps its only client. */
#define BALANCE_CREDIT (BALANCE_SHARE_ALL / 2 - 1)
static inline bool balance_chooses(unsigned *credit, unsigned share)
{
    const unsigned sum = *credit + share;
    *credit = sum % BALANCE_SHARE_ALL;
    return sum >= BALANCE_SHARE_ALL;
}

#endif
