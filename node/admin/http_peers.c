#include "node/admin/http_peers.h"

#include "node/os/net.h"

#include <assert.h>
#include <string.h>

static size_t count_alike(const struct http_peers *peers, const struct gossip_address *address)
{
    size_t count = 0;
    for (size_t i = 0; i < HTTP_PEERS_MAX; i++) {
        count += memcmp(peers->places[i].address.ip, address->ip, sizeof(address->ip)) == 0;
    }
    return count;
}

size_t http_peers_choose(const struct http_peers *peers)
{
    for (size_t i = 0; i < HTTP_PEERS_MAX; i++) {
        if (peers->places[i].number == 0) {
            return i;
        }
    }
    size_t chosen = 0;
    size_t most = 0;
    for (size_t i = 0; i < HTTP_PEERS_MAX; i++) {
        const struct http_peer *peer = &peers->places[i];
        const size_t count = count_alike(peers, &peer->address);
        if (count > most || (count == most && peer->number < peers->places[chosen].number)) {
            chosen = i;
            most = count;
        }
    }
    return chosen;
}

void http_peers_put(struct http_peers *peers, size_t place, const struct sockaddr_storage *from)
{
    struct http_peer *peer = &peers->places[place];
    assert(peer->number == 0);
    *peer = (struct http_peer){.number = ++peers->added};
    (void)net_from_sockaddr(from, &peer->address);
}

void http_peers_remove(struct http_peers *peers, size_t place)
{
    assert(peers->places[place].number != 0);
    peers->places[place].number = 0;
}
