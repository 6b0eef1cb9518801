#include "node/requests/peer/bus_greeting.h"

#include "base/error.h"
#include "node/core/peers.h"
#include "node/core/worker.h"
#include "node/os/net.h"
#include "node/replicas/stream_receiver.h"
#include "node/requests/peer/arrival.h"
#include "node/security/bus_guard.h"

static void refuse(struct bus_connection *bus, enum log_level level, const char *why)
{
    char from[SESSION_ADDRESS_SIZE] = "another node"; /* a channel of a trunk has no socket */
    if (bus->transport.fd >= 0) {
        net_peer_name(bus->transport.fd, from, sizeof(from));
    }
    log_rare(&bus->worker->node->log, level, "bus: refused a connection from %s: %s", from, why);
    struct frame frame = {.kind = FRAME_REFUSED,
                          .flags = 0,
                          .slot = FRAME_NO_SLOT,
                          .id = 0,
                          .payload = bytes_of(why)};
    frame_encode(&bus->out, &frame);
    (void)transport_send_now(&bus->transport,
                             buf_bytes(&bus->out)); /* the connection is closed in any case */
}

void bus_greeting_refuse(struct bus_connection *bus, const char *why)
{
    refuse(bus, LOG_WARNING, why);
}

static void pass_socket_on(struct bus_connection *bus, const struct hello *hello)
{
    if (bus->transport.fd < 0) {
        bus_greeting_refuse(bus, BUS_NOT_TORC); /* a channel has no socket */
        return;
    }
    struct transport_codec *codec = transport_take_codec(&bus->transport);
    arrival_pass_on(bus->worker->node, bus->peer, hello, transport_release(&bus->transport), codec);
}

bool bus_greeting_take(struct bus_connection *bus, const struct frame *frame)
{
    struct node *node = bus->worker->node;
    if (bus_guard_is_closed(node->credentials)) {
        bus_greeting_refuse(bus, BUS_IS_CLOSED ". " BUS_CURES);
        return false;
    }
    struct hello hello;
    int result = frame->kind == FRAME_HELLO ? hello_decode(frame->payload, &hello) : TORC_EPROTOCOL;
    if (result != TORC_OK) {
        bus_greeting_refuse(bus, result == TORC_EVERSION ? "another version of the bus protocol"
                                                         : BUS_NOT_TORC);
        return false;
    }
    const struct view *view = worker_view(bus->worker);
    if (view == NULL) { /* normal at a start: the peer tries again */
        refuse(bus, LOG_DEBUG, "the node has not joined a cluster yet");
        return false;
    }
    if (!node_id_equal(&view->cluster_id, &hello.cluster_id)) {
        bus_greeting_refuse(bus, "another cluster");
        return false;
    }
    if (hello.purpose == BUS_STREAM && hello.shard >= WORKERS_MAX) {
        bus_greeting_refuse(bus, "no such stream");
        return false;
    }
    bus->peer = peers_meet(node->peers, view, &hello.node_id);
    if (bus->peer == NULL) {
        bus_greeting_refuse(bus, "too many nodes that are not members");
        return false;
    }
    if (hello.purpose == BUS_TRUNK || hello.purpose == BUS_PROBES) {
        pass_socket_on(bus, &hello);
        return false;
    }
    struct welcome welcome = {
        .version = BUS_PROTOCOL_VERSION, .node_id = node->id, .incarnation = node->incarnation};
    if (hello.purpose == BUS_STREAM) {
        bus->shard = hello.shard;
        /* An earlier run of the sender may have used the same number. */
        bus->generation = hello.incarnation << 32 ^ hello.generation;
        struct receive_state state;
        enum receive_start start = peer_receive_begin(bus->peer, bus->shard, hello.incarnation,
                                                      hello.generation, bus->number, &state);
        if (start == RECEIVE_OUTDATED) { /* its successor has overtaken it */
            refuse(bus, LOG_DEBUG, "a stream older than one that has begun");
        }
        if (start != RECEIVE_STARTED || !stream_may_resume(bus)) {
            return false;
        }
        bus->acked = bus->position = welcome.position = state.position;
        welcome.skipped = state.skipped;
        bus->state = BUS_RECEIVING_STREAM;
    } else {
        bus->state = BUS_SERVING_REQUESTS;
    }
    welcome_encode(&bus->out, &welcome);
    transport_want_send(&bus->transport);
    return true;
}
