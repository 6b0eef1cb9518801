/*
 * The UDP side of the bus port. Every datagram of gossip and of the quorum passes through here, and
 * through the sealer if the node has a secret. Control thread, unless noted.
 */
#ifndef TORC_NODE_SECURITY_DATAGRAMS_H
#define TORC_NODE_SECURITY_DATAGRAMS_H

#include "node/security/credentials.h"

/* Before other threads start. The socket is borrowed. */
void datagrams_start(struct credentials *credentials, int udp_fd, const struct node_id *self);
/* May lose the message. `id` is the node that is meant, or NULL: see sealer_send. */
void datagrams_send(struct credentials *credentials, const struct gossip_address *to,
                    const struct node_id *id, struct bytes message);
/* True if *datagram is now a message to act on; it may lie in `scratch`. Counts and logs
 * refusals. */
bool datagrams_open(struct credentials *credentials, const struct gossip_address *from,
                    struct bytes *datagram, char scratch[SEAL_PLAIN_SIZE_MAX]) TORC_MUST_USE;
/* Finds the secret that this node shares with the node at this address. False: connect without a
 * secret. Only for a node that has a secret; any thread. */
bool datagrams_find_secret(struct credentials *credentials, const struct gossip_address *to,
                           struct secret *out) TORC_MUST_USE;

#endif
