#include "node/requests/peer/bus_server.h"

#include "base/error.h"
#include "base/linked_list.h"
#include "node/bus/parts.h"
#include "node/bus/trunk.h"
#include "node/core/hooks/session_filter.h"
#include "node/core/peers.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/os/net.h"
#include "node/replicas/stream_receiver.h"
#include "node/requests/machine/abandon.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/blocking.h"
#include "node/requests/machine/request.h"
#include "node/requests/peer/bus_greeting.h"
#include "node/requests/peer/bus_output.h"
#include "node/requests/peer/bus_prefetch.h"
#include "node/requests/peer/bus_working.h"
#include "node/requests/peer/peer_intake.h"
#include "node/requests/peer/peer_requests.h"
#include "node/security/bus_guard.h"
#include "node/store/keys/offer.h"

#include <stdlib.h>

/* What a buffer keeps between bursts, so that it need not grow again for each.
 * bus_connections_trim frees it soon after the last. */
#define KEEP_BYTES TRUNK_WINDOW
#define UNSENT_SMALL_BYTES (64u * 1024)
#define READ_SIZE (64u * 1024)
#define GREETING_LIMIT_MS 5000 /* peers send their hello at once, port scanners do not */

static const struct transport_owner bus_owner;

void bus_connection_open(struct worker *worker, int fd, struct transport_codec *codec)
{
    struct bus_connection *bus = calloc(1, sizeof(*bus));
    if (bus == NULL) {
        transport_discard(fd, codec);
        return;
    }
    bus->worker = worker;
    bus->state = BUS_GREETING;
    bus->opened_ms = clock_monotonic_ms();
    bus->term = atomic_load(&worker->node->term);
    bus->outage_epoch = atomic_load(&worker->node->outage_epoch);
    bus->number = ((uint64_t)(worker->index + 1) << 48) | ++worker->last_bus_number;
    bus->session.access = ACCESS_BUS;
    bus->session.protocol = 2;
    bus->session.worker_index = worker->index;
    bus->session.id = bus->number; /* larger than any client's id */
    LIST_PREPEND(worker->bus_connections, bus, next, previous);
    if (fd < 0) {
        transport_open_channel(&bus->transport, &worker->transports, codec, &bus_owner, bus);
        return;
    }
    net_tune_bus(fd);
    transport_open(&bus->transport, &worker->transports, fd, &bus_owner, bus);
    transport_set_codec(&bus->transport, codec);
}

void bus_connection_close(struct bus_connection *bus)
{
    const bool is_stale = peer_requests_may_be_stale(bus);
    struct worker *worker = bus->worker;
    transport_close(&bus->transport);
    peer_intake_end(bus);
    bus_output_note_unsent(bus, 0);
    filters_ended(worker->node, &bus->session);
    bus_set_hold(bus, BUS_NOT_HELD);
    for (struct request *at = bus->first; at != NULL;) {
        struct request *next = at->next;
        at->bus = NULL; /* it is freed when it finishes */
        at->is_stale = is_stale;
        request_abandon(at);
        if (at->blocked != NULL) {
            blocking_abandon(at);
        }
        at = next;
    }
    LIST_REMOVE(worker->bus_connections, bus, next, previous);
    buf_deinit(&bus->in);
    backlog_deinit(&bus->handed);
    buf_deinit(&bus->out);
    buf_deinit(&bus->taken);
    free(bus->refused);
    parts_deinit(&bus->parts);
    outgoing_clear(&bus->outgoing);
    peer_release(bus->peer);
    free(bus);
}

/* ---- sending ---- */

/* True if too much output is unsent to execute more requests. Small replies count `times` times. */
static bool has_too_much_output(const struct bus_connection *bus, size_t times)
{
    const size_t unsent = times * bus_output_size(bus);
    return bus->outgoing.size > BUS_FRAME_SIZE_MAX ||
           (TORC_UNLIKELY(unsent > UNSENT_SMALL_BYTES) &&
            (unsent > BUS_OUTPUT_PAUSE || ledger_is_under_pressure(&bus->worker->node->ledger)));
}

static bool has_output(const struct bus_connection *bus)
{
    return bus_output_size(bus) > 0 || bus->outgoing.first != NULL;
}

/* The next part of a large reply is sent only when nothing else waits. */
static struct bytes next_output(void *context)
{
    struct bus_connection *bus = context;
    uint64_t left;
    if (!has_output(bus)) {
        return (struct bytes){NULL, 0};
    }
    if (bus_output_size(bus) == 0) {
        (void)outgoing_next(&bus->outgoing, &bus->out, &left);
    }
    return bus_output_next(bus);
}

static bool on_sent(void *context, ssize_t size)
{
    struct bus_connection *bus = context;
    if (size < 0 || bus->out.failed) {
        bus_connection_close(bus);
        return false;
    }
    bus_output_consume(bus, (size_t)size);
    if (buf_size(&bus->out) == 0 && (bus->outgoing.first == NULL || bus->outgoing.awaits_room)) {
        buf_reset(&bus->out, KEEP_BYTES);
    }
    if (bus->paused && !has_too_much_output(bus, 2)) {
        bus->paused = false;
        bus_set_hold(bus, BUS_HELD); /* resumes within 10 ms, with the input that is buffered */
    }
    return has_output(bus);
}

/* ---- reading ---- */

/* True if the rest of the peer's requests has to wait for the next round. */
static bool has_had_slice(struct bus_connection *bus, uint64_t began_us)
{
    if (clock_monotonic_us() < began_us + OVERLOAD_SLICE_US) {
        return false;
    }
    bus->has_rest = bus->worker->has_peer_input = true;
    transport_set_reading(&bus->transport, false);
    return true;
}

static size_t serve_frames(struct bus_connection *bus, uint64_t now_us, bool *broken)
{
    size_t used = 0;
    size_t prefetched = 0;
    struct bytes all = buf_bytes(&bus->in);
    while (bus->state != BUS_RECEIVING_STREAM && !bus->paused) {
        if (has_too_much_output(bus, 1)) {
            bus->paused = true; /* the peer sends requests faster than it reads replies */
            transport_set_reading(&bus->transport, false);
            break;
        }
        struct frame frame;
        size_t consumed = 0;
        int result = frame_decode(bytes_after(all, used), &frame, &consumed);
        if (result == TORC_EAGAIN) {
            break;
        }
        if (used >= prefetched && used + consumed < all.size) {
            if (used > 0 && has_had_slice(bus, now_us)) {
                break;
            }
            prefetched = bus_prefetch_frames(bus->worker, all, used);
        }
        if (result != TORC_OK && bus->state == BUS_GREETING) {
            bus_greeting_refuse(bus, BUS_NOT_TORC);
        }
        if (result != TORC_OK || !(bus->state == BUS_GREETING ? bus_greeting_take(bus, &frame)
                                                              : peer_requests_take(bus, &frame))) {
            *broken = true;
            break;
        }
        used += consumed;
    }
    return used;
}

/* Handles the input as far as possible. May close the connection. */
static void consume_input(struct bus_connection *bus, uint64_t now_us)
{
    bool broken = false;
    worker_begin(bus->worker);
    if (peer_requests_may_be_stale(bus)) {
        bus_connection_close(bus);
        return;
    }
    bus->waited_ms = (now_us - bus->received_us) / 1000;
    struct offer offer;
    offer_begin(&offer, &bus->in);
    buf_consume(&bus->in, serve_frames(bus, now_us, &broken));
    offer_end(&offer);
    if (!broken && bus->state == BUS_RECEIVING_STREAM && buf_size(&bus->in) > 0) {
        stream_receive(bus, &broken);
    }
    if (broken || bus->in.failed) {
        if (broken && bus->state != BUS_GREETING && !bus->superseded) {
            log_rare(&bus->worker->node->log, LOG_WARNING,
                     "bus: a peer sent an invalid message: closing the connection");
        }
        bus_connection_close(bus);
        return;
    }
    if (buf_size(&bus->in) == 0) {
        buf_reset(&bus->in, KEEP_BYTES);
    }
    peer_intake_go_on(bus);
    transport_want_send(&bus->transport);
}

static bool make_room(struct bus_connection *bus, struct io_call *call)
{
    /* A stream is read once in a round, so it must get more in a long one. */
    const bool gets_more = bus->state == BUS_RECEIVING_STREAM && bus->is_burst &&
                           overload_is_slow(&bus->worker->overload);
    return bus->state == BUS_GREETING
               ? transport_room_in(&bus->in, READ_SIZE, call)
               : frame_room_in(&bus->in, gets_more ? READ_TURN_BYTES : READ_SIZE, call);
}

static bool find_room(void *context, struct io_call *call)
{
    struct bus_connection *bus = context;
    if (TORC_UNLIKELY(!peer_intake_may_read(bus))) {
        return false;
    }
    if (!make_room(bus, call)) {
        bus_connection_close(bus);
        return false;
    }
    return true;
}

static void on_received(void *context, ssize_t got)
{
    struct bus_connection *bus = context;
    if (got <= 0) {
        bus_connection_close(bus);
        return;
    }
    buf_commit(&bus->in, (size_t)got);
    bus->is_burst = got >= LEDGER_SMALL;
    if (bus->is_burst) {
        ledger_grow(bus->worker->node, (size_t)got);
    }
    bus->received_us = clock_monotonic_us();
    consume_input(bus, bus->received_us);
}

static const struct transport_owner bus_owner = {.room = find_room,
                                                 .received = on_received,
                                                 .output = next_output,
                                                 .sent = on_sent,
                                                 .urgent = true};

static void go_on(struct bus_connection *bus)
{
    bus->has_rest = false;
    transport_set_reading(&bus->transport, true);
    consume_input(bus, clock_monotonic_us());
}

void bus_connections_go_on(struct worker *worker)
{
    worker->has_peer_input = false;
    for (struct bus_connection *next = worker->bus_connections; next != NULL;) {
        struct bus_connection *bus = next;
        next = bus->next;
        if (bus->has_rest) {
            go_on(bus);
        }
    }
}

void bus_connections_trim(struct worker *worker)
{
    for (struct bus_connection *bus = worker->bus_connections; bus != NULL; bus = bus->next) {
        buf_trim(&bus->in, 0);
        buf_trim(&bus->out, 0);
    }
}

static bool must_close(const struct bus_connection *bus, uint64_t now_ms)
{
    if (bus->state == BUS_GREETING) {
        return now_ms > bus->opened_ms + GREETING_LIMIT_MS;
    }
    return peer_requests_may_be_stale(bus) || bus_guard_is_closed(bus->worker->node->credentials);
}

void bus_connections_tick(struct worker *worker, uint64_t now_ms)
{
    struct bus_connection *bus = worker->bus_connections;
    while (bus != NULL) {
        struct bus_connection *next = bus->next;
        if (TORC_UNLIKELY(bus->first != NULL || buf_size(&bus->taken) > 0)) {
            bus_report_long_requests(bus, now_ms);
        }
        if (bus->state == BUS_RECEIVING_STREAM) {
            stream_receiver_tick(bus);
        }
        if (must_close(bus, now_ms)) {
            bus_connection_close(bus);
        } else if (bus->held != BUS_NOT_HELD) {
            bus_set_hold(bus, BUS_NOT_HELD);
            go_on(bus);
        }
        bus = next;
    }
}
