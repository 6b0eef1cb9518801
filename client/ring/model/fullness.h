/*
 * Predicts how full each node is after a ring change, and what is evicted to get there. Pure; one
 * owner.
 */
#ifndef TORC_CLIENT_RING_FULLNESS_H
#define TORC_CLIENT_RING_FULLNESS_H

#include "client/ring/model/forecast.h"
#include "client/ring/model/sizes.h"

/* Bytes, as in struct sizes. */
struct node_fullness {
    double room;        /* after the change; 0 = it has no limit, or has not answered */
    double room_before; /* differs only with flash */
    double before;
    double needed; /* by its new slots, if nothing were evicted */
    double after;  /* exceeds the room if too little may be evicted */
};

struct fullness {
    struct node_fullness *nodes; /* owned; one for each node of the view */
    bool has_limits;             /* some node has one */
    double most_evicted;         /* the most bytes that any one node loses */

    /* These count one copy of each key. */
    double bytes; /* of all slots, before */
    double bytes_evicted;
    double keys_evicted; /* if they have the average size of the keys in their slots */
};

/* 0 or TORC_ENOMEM. */
int fullness_create(struct fullness *out, const struct forecast_input *input,
                    const struct sizes *sizes) TORC_MUST_USE;
void fullness_deinit(struct fullness *fullness);

#endif
