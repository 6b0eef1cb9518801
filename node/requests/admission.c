#include "node/requests/admission.h"

#include "base/error.h"
#include "node/bus/links.h"
#include "node/requests/bus_server.h"
#include "node/requests/client_socket.h"
#include "node/requests/connection.h"
#include "node/security/credentials.h"
#include "node/security/handshaker.h"

#include <stdlib.h>
#include <unistd.h>

#define CLIENT_HANDSHAKES_MIN 32 /* so that a client beyond --clients-max gets its error */
#define BUS_HANDSHAKES_PER_WORKER 128

struct arrival {
    struct mail mail; /* first, so that one is the other */
    enum listener_kind kind;
    int fd;
    struct tunnel *tunnel; /* NULL = none */
    struct peer *peer;     /* that has greeted with `hello`, for a trunk; otherwise NULL */
    struct hello hello;
};

static size_t room_for_clients(struct node *node)
{
    const size_t count = session_count(&node->sessions);
    const size_t limit = atomic_load_explicit(&node->config.clients_max, memory_order_relaxed);
    return limit > count ? limit - count : 0;
}

static void reject(struct worker *worker, int fd, struct transport_codec *codec)
{
    static const struct transport_owner nobody = {0};
    struct transport transport;
    transport_open(&transport, &worker->transports, fd, &nobody, NULL);
    transport_set_codec(&transport, codec);
    (void)transport_send_now(&transport, BYTES_LITERAL("-ERR max number of clients reached\r\n"));
    transport_close(&transport);
    stat_add(&worker->stats.connections_rejected, 1);
}

static void admit(struct worker *worker, const struct arrival *arrival)
{
    if (arrival->peer != NULL) {
        trunks_accept(&worker->links->trunks, arrival->peer, &arrival->hello, arrival->fd,
                      tunnel_codec(arrival->tunnel));
    } else if (arrival->kind == LISTEN_BUS) {
        bus_connection_open(worker, arrival->fd, tunnel_codec(arrival->tunnel));
    } else if (room_for_clients(worker->node) == 0) {
        reject(worker, arrival->fd, tunnel_codec(arrival->tunnel));
    } else {
        const bool direct = arrival->kind == LISTEN_DIRECT || arrival->kind == LISTEN_TLS_DIRECT;
        stat_add(&worker->stats.connections_accepted, 1);
        connection_open(worker, arrival->fd, direct ? ACCESS_DIRECT : ACCESS_ANY, arrival->tunnel);
    }
}

/* Any thread. */
static void post(struct worker *worker, const struct arrival *arrival)
{
    struct arrival *posted = malloc(sizeof(*posted));
    if (posted == NULL) {
        transport_discard(arrival->fd, tunnel_codec(arrival->tunnel));
        return;
    }
    *posted = *arrival;
    mailbox_post(&worker->arrivals, &posted->mail);
    worker_wake(worker);
}

/* In a handshaker's thread. */
static void on_handshake_done(void *context, int fd, struct tunnel *tunnel)
{
    const struct listener *listener = context;
    post(listener->worker, &(struct arrival){.kind = listener->kind, .fd = fd, .tunnel = tunnel});
}

void admission_pass_trunk(struct worker *to, struct peer *peer, const struct hello *hello, int fd,
                          struct transport_codec *codec)
{
    /* The codec of a socket on the bus is a tunnel. */
    post(to, &(struct arrival){.kind = LISTEN_BUS,
                               .fd = fd,
                               .tunnel = (struct tunnel *)codec,
                               .peer = peer,
                               .hello = *hello});
}

static void request_handshake(struct listener *listener, int fd, enum port_kind port,
                              struct bytes received)
{
    struct node *node = listener->worker->node;
    /* Pending handshakes use file descriptors, so they share --clients-max with the clients. */
    const size_t room = port == PORT_BUS ? (size_t)node->worker_count * BUS_HANDSHAKES_PER_WORKER
                                         : room_for_clients(node) + CLIENT_HANDSHAKES_MIN;
    const struct handshake_request request = {
        .fd = fd, .port = port, .room = room, .done = on_handshake_done, .context = listener};
    handshaker_add(port == PORT_BUS ? node->bus_handshaker : node->client_handshaker, &request,
                   received);
}

void admission_begin(struct listener *listener, int fd)
{
    if (listener->kind == LISTEN_TLS_CLIENT || listener->kind == LISTEN_TLS_DIRECT) {
        request_handshake(listener, fd, PORT_TLS_CLIENT, BYTES_LITERAL(""));
    } else if (listener->kind == LISTEN_BUS &&
               credentials_have_secret(listener->worker->node->credentials)) {
        request_handshake(listener, fd, PORT_BUS, BYTES_LITERAL(""));
    } else {
        admit(listener->worker, &(struct arrival){.kind = listener->kind, .fd = fd});
    }
}

bool admission_divert(struct connection *connection, struct bytes first)
{
    struct worker *worker = connection->worker;
    if (first.data[0] != TLS_HANDSHAKE_RECORD || connection->transport.codec != NULL ||
        !credentials_have_secret(worker->node->credentials)) {
        return false;
    }
    const bool direct = connection->session.access == ACCESS_DIRECT;
    request_handshake(&worker->listeners[direct ? LISTEN_DIRECT : LISTEN_CLIENT],
                      transport_release(&connection->transport), PORT_PLAIN_CLIENT, first);
    connection_close(connection);
    return true;
}

void admission_collect(struct worker *worker)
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

static bool start_handshaker(struct node *node, struct handshaker **out)
{
    *out = handshaker_create(node->credentials);
    return *out != NULL && handshaker_start(*out) == TORC_OK;
}

int admission_start(struct node *node)
{
    const bool secret = credentials_have_secret(node->credentials);
    if ((secret && !start_handshaker(node, &node->bus_handshaker)) ||
        ((secret || node->config.tls_port != 0) &&
         !start_handshaker(node, &node->client_handshaker))) {
        log_error(&node->log, "cannot start a thread for TLS handshakes");
        return TORC_EIO;
    }
    return TORC_OK;
}

void admission_stop(struct node *node)
{
    handshaker_destroy(node->client_handshaker);
    handshaker_destroy(node->bus_handshaker);
    for (unsigned i = 0; i < node->worker_count; i++) {
        admission_collect(node->workers[i]);
    }
}
