/*
 * Predicts the effect of a ring change: each node's load before and after, how much data moves, and
 * how long that takes. Pure; one owner.
 */
#ifndef TORC_CLIENT_RING_FORECAST_H
#define TORC_CLIENT_RING_FORECAST_H

#include "base/attributes.h"
#include "client/ring/shared/measure.h"
#include "ring/diagnosis/summary.h"
#include "ring/view/plan.h"

/* Bytes a second that a node is assumed to send when it has no limit of its own. */
#define RATE_ASSUMED (100.0 * 1024 * 1024)

/* The load of a node. `keys` and `bytes` include the slots of which it is a replica. */
struct load {
    double slots; /* that it leads */
    double keys;
    double bytes;
    double ops; /* a second, with the reads that it answers as a replica */
};

struct forecast {
    struct plan *plan;   /* owned */
    struct load *before; /* owned; one for each of plan->nodes */
    struct load *after;  /* owned; likewise */
    double keys_moved;   /* copies of keys to be sent */
    double bytes_moved;
    uint32_t primaries_least; /* a lower bound for plan->primaries_moved */
    uint32_t copies_least;    /* a lower bound for plan->copies_moved */
    uint32_t slots_unknown;   /* slots of unknown size, which count as empty */
    /* Slots whose copies are all in one zone: placement puts weights before zones. */
    uint32_t one_zone_before, one_zone_after;
    bool has_ops;
    double seconds;    /* until the node that has most to send has sent it */
    double rate;       /* bytes a second, of that node */
    bool rate_assumed; /* it is RATE_ASSUMED */
    struct imbalance imbalance_before;
    struct imbalance imbalance_after;
};

/* What a forecast is made of; all borrowed for the call. */
struct forecast_input {
    const struct view *now;  /* sealed; no change is under way */
    const struct view *next; /* of change_apply */
    const struct measure *measure;
    const struct summary *summary; /* of `now`: the limits of its nodes */
    const uint32_t *intended; /* the weights that fair shares follow; NULL = those in the ring */
};

/* 0 or TORC_ENOMEM. */
int forecast_create(struct forecast *out, const struct forecast_input *input) TORC_MUST_USE;
void forecast_deinit(struct forecast *forecast);

#endif
