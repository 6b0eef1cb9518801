#include "ring/gossip/second_cluster.h"

#include "base/error.h"
#include "ring/gossip/gossip_message.h"

#define HEARD_MS 1000    /* a few late datagrams of a cluster that has ended stop nothing */
#define SILENCE_MS 60000 /* the other cluster may only be restarting, or cut off */
/* A longer pause ends a series that has not stopped the node yet. Members ping twice a second, so
 * two lost pings end no series. */
#define PAUSE_MS 2000

void second_cluster_hear(struct second_cluster *second, const struct gossip_address *from,
                         struct bytes datagram, uint64_t now_ms)
{
    struct gossip_message message;
    if (gossip_message_decode(&message, datagram, gossip_message_cluster_tag(datagram)) !=
            TORC_OK ||
        message.type != GOSSIP_PING) {
        return;
    }
    const bool continues = !node_id_is_zero(&second->member) && now_ms < second->last_ms + PAUSE_MS;
    if (!continues && !second_cluster_must_stop(second, now_ms)) {
        second->first_ms = now_ms;
    }
    second->last_ms = now_ms;
    second->member = message.subject;
    second->sender = *from;
}

bool second_cluster_must_stop(const struct second_cluster *second, uint64_t now_ms)
{
    return second->last_ms >= second->first_ms + HEARD_MS && now_ms < second->last_ms + SILENCE_MS;
}
