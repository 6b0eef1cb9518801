#include "node/requests/client/accepted_socket.h"

#include "base/error.h"
#include "node/bus/links.h"
#include "node/core/peers.h"
#include "node/requests/client/client_socket.h"
#include "node/requests/client/full_ports.h"
#include "node/requests/peer/arrival.h"
#include "node/requests/peer/bus_server.h"
#include "node/security/credentials.h"
#include "node/security/handshaker.h"

#include <stdlib.h>
#include <unistd.h>

static void admit(struct worker *worker, const struct arrival *arrival)
{
    if (arrival->peer != NULL || arrival->kind == LISTEN_BUS) {
        worker->node->credentials->bus_connections++;
    }
    if (arrival->peer != NULL) {
        trunks_accept(&worker->links->trunks, arrival->peer, &arrival->hello, arrival->fd,
                      tunnel_codec(arrival->tunnel));
        peer_release(arrival->peer);
    } else if (arrival->kind == LISTEN_BUS) {
        bus_connection_open(worker, arrival->fd, tunnel_codec(arrival->tunnel));
    } else if (room_for_clients(worker->node) == 0) {
        full_ports_take(worker, arrival);
    } else {
        stat_add(&worker->stats.connections_accepted, 1);
        connection_open(worker, arrival->fd, arrival->kind, arrival->tunnel);
    }
}

void accepted_socket_begin(struct listener *listener, int fd)
{
    const bool tls_only = listener->worker->node->config.port == 0;
    if (listener->kind == LISTEN_TLS_MEMCACHED) {
        arrival_request_handshake(listener, fd, PORT_TLS_MEMCACHED, BYTES_LITERAL(""));
    } else if (listener_is_tls(listener->kind) || (listener->kind == LISTEN_SENTINEL && tls_only)) {
        arrival_request_handshake(listener, fd, PORT_TLS_CLIENT, BYTES_LITERAL(""));
    } else if (listener->kind == LISTEN_BUS &&
               credentials_have_secret(listener->worker->node->credentials)) {
        arrival_request_handshake(listener, fd, PORT_BUS, BYTES_LITERAL(""));
    } else {
        admit(listener->worker, &(struct arrival){.kind = listener->kind, .fd = fd});
    }
}

void accepted_socket_collect(struct worker *worker)
{
    for (struct mail *mail = mailbox_take(&worker->arrivals); mail != NULL;) {
        struct arrival *arrival = (struct arrival *)mail;
        mail = mail->next;
        if (atomic_load(&worker->node->stopping)) {
            transport_discard(arrival->fd, tunnel_codec(arrival->tunnel));
        } else {
            admit(worker, arrival);
        }
        free(arrival);
    }
}

/* A flood of new clients must leave most of the CPU to those that are connected. */
static bool start_handshaker(struct node *node, bool for_clients, struct handshaker **out)
{
    const unsigned threads = for_clients ? (node->worker_count + 3) / 4 : 1;
    *out = handshaker_create(node->credentials, threads, for_clients);
    return *out != NULL && handshaker_start(*out) == TORC_OK;
}

int accepted_socket_start(struct node *node)
{
    const bool secret = credentials_have_secret(node->credentials);
    if ((secret && !start_handshaker(node, false, &node->bus_handshaker)) ||
        ((secret || node->config.tls_port != 0) &&
         !start_handshaker(node, true, &node->client_handshaker))) {
        log_error(&node->log, "cannot start a thread for TLS handshakes");
        return TORC_EIO;
    }
    return TORC_OK;
}

void accepted_socket_stop(struct node *node)
{
    handshaker_destroy(node->client_handshaker);
    handshaker_destroy(node->bus_handshaker);
    for (unsigned i = 0; i < node->worker_count; i++) {
        accepted_socket_collect(node->workers[i]);
        full_ports_stop(node->workers[i]);
    }
}
