/*
 * Decides whom a node pings beside gossip's own probes. It pings each member of the view that is
 * down, or that gossip does not hear, twice a second. So a node of another cluster learns soon that
 * it has that member's address (second_cluster.h). All pings end when the member is removed from
 * the view. Pure; one owner.
 */
#ifndef TORC_RING_MISSING_MEMBERS_H
#define TORC_RING_MISSING_MEMBERS_H

#include "ring/gossip/gossip.h"
#include "ring/view/view.h"

#include <stddef.h>
#include <stdint.h>

/* Pings of one node in one round, about 5 KB a second. If more members are missing, they take
 * turns, and the nodes begin at different members. */
#define MISSING_PINGS_MAX 16

/* It begins as all zero. */
struct missing_members {
    uint64_t due_ms; /* of the next round */
    size_t passed;   /* members of the view that earlier rounds have looked at */
};

/* Call it regularly. If a round is due, it tells gossip which members were removed, and puts the
 * members to ping (gossip_ping) into `out`, as indexes of view->nodes. Returns their count. */
size_t missing_members_tick(struct missing_members *missing, const struct view *view,
                            const struct node_id *self, struct gossip *gossip, uint64_t now_ms,
                            size_t out[MISSING_PINGS_MAX]);

#endif
