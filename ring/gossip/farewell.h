/*
 * The check that a node makes before an orderly stop: other nodes must still have its data. The
 * view may count on a node that crashed a moment ago. So the stopping node pings the other owners
 * of its slots, and exits once every slot has an owner that answers. Until then it keeps running,
 * so that the voters can notice the crash and move the slots. Pure; one owner.
 *
 * Nodes that stop at the same time must not count on each other: of two such nodes, only the node
 * with the lower id may exit first.
 */
#ifndef TORC_RING_FAREWELL_H
#define TORC_RING_FAREWELL_H

#include "ring/gossip/gossip.h"
#include "ring/view/view.h"

#include <stdbool.h>
#include <stdint.h>

struct farewell {
    uint64_t epoch;    /* of the view for which the owners are asked; 0 = they are not */
    uint64_t since_ms; /* answers count that are given after this time of gossip's clock */
    uint64_t limit_ms; /* if not all have answered for so long, all are asked again */
};

/* Call it again and again while nothing else keeps the node `self` from leaving; set
 * farewell->epoch to 0 when something does. It has gossip ping the other nodes. True: the node may
 * go. After that it must tell no others of newer views (gossip_set_epoch), or they would count on
 * it. */
bool farewell_may_go(struct farewell *farewell, const struct view *view, const struct node_id *self,
                     struct gossip *gossip, uint64_t now_ms);

#endif
