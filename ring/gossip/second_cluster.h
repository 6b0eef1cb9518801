/*
 * Tells a lone node that it is a second cluster. A member that loses its state directory, and
 * restarts without --join, founds a new cluster at its old address. Clients cannot tell the two
 * clusters apart, so they would miss their keys, and get locks that are held. But the old cluster
 * keeps pinging that address (missing_members.h). The lone node stops serving once it has heard
 * such pings for a second, and serves again after a minute without any. Pure; one owner.
 */
#ifndef TORC_RING_SECOND_CLUSTER_H
#define TORC_RING_SECOND_CLUSTER_H

#include "ring/gossip/gossip.h"

#include <stdbool.h>
#include <stdint.h>

/* It begins as all zero. Times are of one monotonic clock. */
struct second_cluster {
    uint64_t first_ms;            /* of the first ping in this series */
    uint64_t last_ms;             /* of the last one */
    struct node_id member;        /* for whom the last ping was meant; zero = none has come */
    struct gossip_address sender; /* of the last ping */
};

/* Notes a datagram that gossip has refused because it is of another cluster. Only pings count. */
void second_cluster_hear(struct second_cluster *second, const struct gossip_address *from,
                         struct bytes datagram, uint64_t now_ms);
/* True while the node must not serve. */
bool second_cluster_must_stop(const struct second_cluster *second, uint64_t now_ms);

#endif
