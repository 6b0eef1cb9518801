/*
 * Runs gossip: sends and receives its datagrams, acts on its events, and exchanges full states over
 * the bus. Control thread.
 */
#ifndef TORC_NODE_CONTROL_MEMBERSHIP_GOSSIP_DRIVER_H
#define TORC_NODE_CONTROL_MEMBERSHIP_GOSSIP_DRIVER_H

#include "base/attributes.h"
#include "node/config/shown_zone.h"
#include "node/control/membership/own_address.h"
#include "ring/gossip/gossip.h"
#include "ring/gossip/missing_members.h"
#include "ring/view/view.h"

#include <stdbool.h>
#include <stdint.h>

struct control_thread;
struct quorum_driver;
struct second_cluster_driver;

struct gossip_driver {
    struct control_thread *thread;
    struct quorum_driver *quorum_driver;
    struct second_cluster_driver *second_cluster;
    int udp_fd;             /* also receives the datagrams of the quorum */
    uint16_t offered_level; /* for the meta */
    bool wants_no_slots;    /* see gossip_driver_ask_for_no_slots */
    bool meta_is_outdated;
    char shown_zone[SHOWN_ZONE_SIZE]; /* for the meta */
    struct own_address own;
    struct missing_members missing;
};

/* Creates the node's gossip for the cluster of this view. TORC_E..., logged. */
int gossip_driver_start(struct gossip_driver *driver, const struct view *view) TORC_MUST_USE;
/* Reads the datagrams that have arrived, and acts on them. */
void gossip_driver_receive(struct gossip_driver *driver);
/* Does what is due, and sends what is queued. */
void gossip_driver_tick(struct gossip_driver *driver, uint64_t now_ms);
/* Exchanges full states with a random node. */
void gossip_driver_exchange(struct gossip_driver *driver);
/* From now on this node asks for weight 0, but leaves the ring change to a proposal. */
void gossip_driver_ask_for_no_slots(struct gossip_driver *driver);
void gossip_driver_leave(struct gossip_driver *driver);

#endif
