/* The part of gossip_members.h that deals with rumours to send. */
#include "ring/gossip/gossip_members.h"

#include <assert.h>

void gossip_queue_remove(struct gossip_members *members, struct gossip_peer *peer)
{
    if (peer->queued) {
        TAILQ_REMOVE(&members->buckets[peer->transmits], peer, queue_link);
        peer->queued = false;
        members->queued_count--;
    }
}

unsigned gossip_queue_limit(const struct gossip_members *members)
{
    uint32_t log2_milli = gossip_log2_milli((uint32_t)members->live_count + 1);
    unsigned limit = (GOSSIP_TRANSMITS_LAMBDA * log2_milli + 999) / 1000;
    limit = limit < GOSSIP_TRANSMITS_MIN ? GOSSIP_TRANSMITS_MIN : limit;
    return limit > GOSSIP_TRANSMITS_MAX ? GOSSIP_TRANSMITS_MAX : limit;
}

void gossip_queue_put(struct gossip_members *members, struct gossip_peer *peer, unsigned transmits)
{
    assert(transmits < GOSSIP_TRANSMITS_MAX);
    gossip_queue_remove(members, peer);
    peer->transmits = (uint8_t)transmits;
    peer->queued = true;
    members->queued_count++;
    TAILQ_INSERT_TAIL(&members->buckets[transmits], peer, queue_link);
}

void gossip_queue_sent(struct gossip_members *members, struct gossip_peer *peer)
{
    assert(peer->queued);
    gossip_queue_remove(members, peer);
    unsigned transmits = peer->transmits + 1u;
    if (transmits >= gossip_queue_limit(members)) {
        peer->in_full = false;
        return;
    }
    peer->transmits = (uint8_t)transmits;
    peer->queued = true;
    members->queued_count++;
    TAILQ_INSERT_TAIL(&members->buckets[transmits], peer, queue_link);
}
