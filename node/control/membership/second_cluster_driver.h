/*
 * Takes a lone node out of service while another cluster looks for a member at its address
 * (ring/gossip/second_cluster.h). The node then has no lease, answers with the reason and the
 * cures, and admits no other node. It keeps running, and keeps its keys and files. Control thread.
 */
#ifndef TORC_NODE_CONTROL_MEMBERSHIP_SECOND_CLUSTER_DRIVER_H
#define TORC_NODE_CONTROL_MEMBERSHIP_SECOND_CLUSTER_DRIVER_H

#include "ring/gossip/second_cluster.h"

#include <stdint.h>

struct control_thread;
struct lone_node;

struct second_cluster_driver {
    struct control_thread *thread;
    const struct lone_node *lone;
    struct second_cluster heard;
};

/* Notes a datagram of another cluster's gossip. If this node has a secret, pass only datagrams that
 * were sealed with it, or anybody could stop the node. */
void second_cluster_driver_hear(struct second_cluster_driver *driver,
                                const struct gossip_address *from, struct bytes datagram,
                                uint64_t now_ms);
/* Call it regularly, before the quorum's driver, which withholds the lease. */
void second_cluster_driver_tick(struct second_cluster_driver *driver, uint64_t now_ms);

#endif
