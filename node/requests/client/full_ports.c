#include "node/requests/client/full_ports.h"

#include "base/linked_list.h"
#include "base/own_clients.h"
#include "node/os/clock.h"
#include "node/os/file_limit.h"
#include "node/requests/client/client_socket.h"
#include "node/requests/peer/arrival.h"
#include "node/security/credentials.h"
#include "node/security/tunnel.h"

#include <assert.h>
#include <stdlib.h>

#define RESERVED_PLACES 32 /* of the node; one run of torc-ring takes a few */
#define RESERVED_IDLE_MS 10000
#define CANDIDATES_MAX 16 /* of a worker */
#define CANDIDATE_MS 900  /* so that it is refused within a second */
/* With fewer free descriptors a worker keeps one candidate: links and files need them more. */
#define FILES_FREE_MIN 64
#define INPUT_SIZE 1024 /* the HELLO, and what may have come with it */

struct candidate {
    struct worker *worker;
    enum listener_kind kind;
    struct transport transport;
    uint64_t until_ms;
    struct candidate *next, *previous;
    size_t input_size;
    char input[INPUT_SIZE];
};

static const struct transport_owner candidate_owner;

/* ---- the ends of a candidate ---- */

static void destroy(struct candidate *candidate)
{
    struct worker *worker = candidate->worker;
    transport_close(&candidate->transport);
    LIST_REMOVE(worker->candidates, candidate, next, previous);
    worker->candidate_count--;
    free(candidate);
}

static void refuse(struct candidate *candidate)
{
    (void)transport_send_now(&candidate->transport,
                             listener_is_memcached(candidate->kind)
                                 ? BYTES_LITERAL("ERROR Too many open connections\r\n")
                                 : BYTES_LITERAL("-" TOO_MANY_CLIENTS "\r\n"));
    stat_add(&candidate->worker->stats.connections_rejected, 1);
    destroy(candidate);
}

static struct bytes input_of(const struct candidate *candidate)
{
    return (struct bytes){candidate->input, candidate->input_size};
}

static void admit_if_place_is_free(struct candidate *candidate)
{
    struct worker *worker = candidate->worker;
    if (atomic_fetch_add(&worker->node->reserved_clients, 1) >= RESERVED_PLACES) {
        atomic_fetch_sub(&worker->node->reserved_clients, 1);
        refuse(candidate);
        return;
    }
    stat_add(&worker->stats.connections_accepted, 1);
    struct tunnel *tunnel = (struct tunnel *)transport_take_codec(&candidate->transport);
    connection_open_reserved(worker, transport_release(&candidate->transport), candidate->kind,
                             tunnel, input_of(candidate));
    destroy(candidate);
}

/* ---- its first bytes ---- */

static bool offers_secret(const struct candidate *candidate)
{
    return candidate->input[0] == TLS_HANDSHAKE_RECORD && candidate->transport.codec == NULL &&
           credentials_have_secret(candidate->worker->node->credentials);
}

/* May destroy the candidate. */
static void judge_input(struct candidate *candidate)
{
    const struct bytes input = input_of(candidate);
    const struct bytes of_node = BYTES_LITERAL(HELLO_OF_NODE);
    const struct bytes of_tool = BYTES_LITERAL(HELLO_OF_RING_TOOL);
    assert(input.size > 0);
    if (bytes_begin_with(input, of_node) || bytes_begin_with(input, of_tool)) {
        admit_if_place_is_free(candidate);
    } else if (offers_secret(candidate)) {
        arrival_request_handshake(&candidate->worker->listeners[candidate->kind],
                                  transport_release(&candidate->transport), PORT_PLAIN_CLIENT,
                                  input);
        destroy(candidate);
    } else if (!bytes_begin_with(of_node, input) && !bytes_begin_with(of_tool, input)) {
        refuse(candidate);
    }
}

static bool find_room(void *context, struct io_call *call)
{
    struct candidate *candidate = context;
    call->data = candidate->input + candidate->input_size;
    call->size = INPUT_SIZE - candidate->input_size;
    return true;
}

static void on_received(void *context, ssize_t size)
{
    struct candidate *candidate = context;
    if (size <= 0) {
        refuse(candidate); /* it may still read */
        return;
    }
    candidate->input_size += (size_t)size;
    judge_input(candidate);
}

/* Only a tunnel has output: the end of its handshake. */
static struct bytes next_output(void *context)
{
    (void)context;
    return (struct bytes){NULL, 0};
}

static bool on_sent(void *context, ssize_t size)
{
    if (size < 0) {
        refuse(context);
    }
    return false;
}

static const struct transport_owner candidate_owner = {
    .room = find_room, .received = on_received, .output = next_output, .sent = on_sent};

/* Its name may have arrived while the worker was busy, so this reads once more. */
static void decide_oldest(struct worker *worker)
{
    struct candidate *oldest = worker->candidates;
    const size_t count = worker->candidate_count;
    const size_t size = transport_receive_now(
        &oldest->transport, oldest->input + oldest->input_size, INPUT_SIZE - oldest->input_size);
    if (size > 0) {
        on_received(oldest, (ssize_t)size);
    }
    if (worker->candidate_count == count) {
        refuse(worker->candidates);
    }
}

static bool serves_own_clients(enum listener_kind kind)
{
    return kind == LISTEN_CLIENT || kind == LISTEN_DIRECT || kind == LISTEN_TLS_CLIENT ||
           kind == LISTEN_TLS_DIRECT;
}

void full_ports_take(struct worker *worker, const struct arrival *arrival)
{
    log_rare(&worker->node->log, LOG_WARNING,
             "this node refuses new clients: it has reached --clients-max %u. Look for leaked "
             "connections, or raise the limit",
             atomic_load_explicit(&worker->node->config.clients_max, memory_order_relaxed));
    struct candidate *candidate = malloc(sizeof(*candidate));
    if (candidate == NULL) {
        transport_discard(arrival->fd, tunnel_codec(arrival->tunnel));
        return;
    }
    *candidate = (struct candidate){
        .worker = worker, .kind = arrival->kind, .until_ms = clock_monotonic_ms() + CANDIDATE_MS};
    transport_open(&candidate->transport, &worker->transports, arrival->fd, &candidate_owner,
                   candidate);
    transport_set_codec(&candidate->transport, tunnel_codec(arrival->tunnel));
    LIST_APPEND(worker->candidates, candidate, next, previous);
    worker->candidate_count++;
    if (!serves_own_clients(arrival->kind)) {
        refuse(candidate);
    } else {
        const size_t count_max =
            file_limit_leaves(arrival->fd, FILES_FREE_MIN) ? CANDIDATES_MAX : 1;
        while (worker->candidate_count > count_max) {
            decide_oldest(worker);
        }
    }
}

/* ---- time ---- */

/* A subscriber or a blocked client could hold its place for ever, so these count as idle. */
static bool is_idle(const struct connection *connection, uint64_t now_ms)
{
    const bool is_served = connection->session.export != NULL ||
                           (connection->first != NULL && connection->blocked == NULL);
    return !is_served && now_ms > stat_read(&connection->session.last_active_ms) + RESERVED_IDLE_MS;
}

void full_ports_close_idle(struct worker *worker, uint64_t now_ms)
{
    if (atomic_load_explicit(&worker->node->reserved_clients, memory_order_relaxed) == 0) {
        return;
    }
    for (struct connection *at = worker->connections, *next; at != NULL; at = next) {
        next = at->next;
        if (at->has_reserved_place && is_idle(at, now_ms)) {
            connection_close(at);
        }
    }
}

void full_ports_tick(struct worker *worker, uint64_t now_ms)
{
    while (worker->candidates != NULL && now_ms >= worker->candidates->until_ms) {
        decide_oldest(worker);
    }
}

void full_ports_stop(struct worker *worker)
{
    while (worker->candidates != NULL) {
        refuse(worker->candidates);
    }
}
