/*
 * Limits the open connections of the HTTP port. A new connection is never refused, because it may
 * be a health probe. If all places are taken, it replaces the oldest connection of the address that
 * has the most connections. So a client that holds many connections loses only its own. One thread.
 */
#ifndef TORC_NODE_ADMIN_HTTP_PEERS_H
#define TORC_NODE_ADMIN_HTTP_PEERS_H

#include "ring/gossip/gossip.h"

#define HTTP_PEERS_MAX 64 /* enough for probes, scrapers and people */

struct sockaddr_storage;

struct http_peer {
    uint64_t number; /* in the order of arrival; 0 = the place is free */
    struct gossip_address address;
};

/* Zeroed: no connections. */
struct http_peers {
    struct http_peer places[HTTP_PEERS_MAX];
    uint64_t added;
};

/* The place for a new connection. If it is taken, the caller closes the connection there. */
size_t http_peers_choose(const struct http_peers *peers);
void http_peers_put(struct http_peers *peers, size_t place, const struct sockaddr_storage *from);
void http_peers_remove(struct http_peers *peers, size_t place);

#endif
