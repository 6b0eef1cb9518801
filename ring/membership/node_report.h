/*
 * What a node says of itself to the voters, with each request for its lease. The struct travels
 * whole, from the node's driver through the quorum to a voter's membership_next. So a new fact
 * needs a field here, its bytes in quorum_message.c, and its use. Zeroed = nothing is reported yet.
 */
#ifndef TORC_RING_NODE_REPORT_H
#define TORC_RING_NODE_REPORT_H

#include "ring/membership/capacity.h"

#include <stdbool.h>
#include <stdint.h>

struct node_report {
    /* The newest view that the node has carried out: it serves the slots that it leads, and follows
     * the others that it owns. */
    uint64_t complete_epoch;
    bool leaving;          /* the node wants to leave */
    bool leave_is_overdue; /* and has waited for its --leave-timeout: see leavers.h */
    bool lacks_slots;      /* the node cannot load all slots that it holds */
    struct capacity capacity;
};

/* True if the voters should hear `now` at once. The other facts wait for the next request: the
 * capacity changes all the time. */
static inline bool node_report_has_news(const struct node_report *before,
                                        const struct node_report *now)
{
    return now->complete_epoch != before->complete_epoch || now->leaving != before->leaving ||
           now->lacks_slots != before->lacks_slots;
}

#endif
