#include "node/requests/peer/peer_intake.h"

#include "node/bus/bus_connection.h"
#include "node/bus/bus_frame.h"
#include "node/bus/parts.h"
#include "node/core/worker.h"
#include "node/memory/intake.h"
#include "node/os/clock.h"

#define PEER_WAIT_MS 2000 /* then read on anyway: other requests wait behind this one */
#define PAUSE_MAX_MS 20   /* limit for each read of a burst; less than the shortest lease */

/* The size of the message that is being read; 0 if that is not large. */
static size_t large_size(const struct bus_connection *bus)
{
    size_t got = buf_size(&bus->in);
    if (bus->state == BUS_GREETING) {
        return 0;
    }
    size_t size = got + frame_room_wanted(buf_bytes(&bus->in), 0);
    if (bus->state == BUS_RECEIVING_STREAM && bus->parts != NULL) {
        size = parts_size(bus->parts, &got);
    }
    return got < FRAME_HEADER_SIZE || size < PEER_INTAKE_MIN ? 0 : size;
}

/* While the node is reclaiming memory, a peer's burst is slowed down like a client's. */
static bool must_pause(struct bus_connection *bus)
{
    const struct node *node = bus->worker->node;
    const bool is_due = bus->is_burst && ledger_is_reclaiming(&node->ledger) &&
                        (bus->state == BUS_SERVING_REQUESTS ||
                         atomic_load(&node->ledger.resident) > ledger_mark(node, MARK_STREAMS));
    const uint64_t now_ms = is_due ? clock_monotonic_ms() : 0;
    const uint64_t since_ms = bus->paused_ms != 0 ? bus->paused_ms : now_ms;
    bus->paused_ms = is_due && now_ms < since_ms + PAUSE_MAX_MS ? since_ms : 0;
    return bus->paused_ms != 0;
}

bool peer_intake_may_read(struct bus_connection *bus)
{
    const size_t size = large_size(bus);
    if (TORC_LIKELY(size == 0 && bus->read_waiter.since_ms == 0)) {
        return !must_pause(bus);
    }
    struct node *node = bus->worker->node;
    const enum account account =
        bus->state == BUS_RECEIVING_STREAM ? ACCOUNT_EFFECTS : ACCOUNT_PEER_REQUESTS;
    if (size > 0 &&
        intake_ask(bus->worker, &bus->intake, account, size, &bus->read_waiter) == INTAKE_WAIT &&
        ledger_wait(node, &bus->read_waiter) <= PEER_WAIT_MS) {
        return false;
    }
    ledger_stop_waiting(node, &bus->read_waiter);
    return true;
}

void peer_intake_end(struct bus_connection *bus)
{
    struct node *node = bus->worker->node;
    ledger_stop_waiting(node, &bus->read_waiter);
    ledger_stop_waiting(node, &bus->parts_waiter);
    ledger_release(node, &bus->intake);
}

static void tell(struct buf *out, enum frame_kind kind, uint64_t id)
{
    const struct frame frame = {.kind = (uint8_t)kind, .slot = FRAME_NO_SLOT, .id = id};
    frame_encode(out, &frame);
}

void peer_intake_note_part(struct bus_connection *bus, uint64_t id)
{
    tell(&bus->taken, FRAME_TAKEN, id);
}

/* Refuses the request that began last. Its remaining parts are dropped. */
static void refuse_last(struct bus_connection *bus)
{
    uint64_t id = 0;
    (void)parts_next(bus->parts, &id);
    bus_respond(bus, id, RESPONSE_DONE, BYTES_LITERAL("-" INTAKE_ERROR "\r\n"));
    parts_drop(&bus->parts, id);
}

void peer_intake_go_on(struct bus_connection *bus)
{
    size_t got = 0;
    size_t size = parts_size(bus->parts, &got);
    if (buf_size(&bus->taken) == 0) {
        return;
    }
    if (size >= PEER_INTAKE_MIN) {
        enum intake_answer answer =
            intake_ask(bus->worker, &bus->intake, ACCOUNT_PEER_REQUESTS, size, &bus->parts_waiter);
        if (answer == INTAKE_WAIT) {
            return;
        }
        if (answer == INTAKE_REFUSE) {
            refuse_last(bus);
        }
    }
    ledger_stop_waiting(bus->worker->node, &bus->parts_waiter);
    buf_append(&bus->out, buf_head(&bus->taken), buf_size(&bus->taken));
    buf_reset(&bus->taken, 0);
    transport_want_send(&bus->transport);
}

void peer_intake_tell(struct bus_connection *bus)
{
    const struct parts *at = buf_size(&bus->taken) > 0 ? bus->parts : NULL;
    while (at != NULL) {
        uint64_t id;
        at = parts_next(at, &id);
        tell(&bus->out, FRAME_WORKING, id);
        transport_want_send(&bus->transport);
    }
}
