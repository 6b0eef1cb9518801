#include "node/requests/peer/peer_intake.h"

#include "node/bus/bus_connection.h"
#include "node/bus/bus_frame.h"
#include "node/bus/parts.h"
#include "node/compression/compression.h"
#include "node/core/worker.h"
#include "node/memory/memory.h"
#include "node/memory/request_size.h"
#include "node/requests/peer/request_head.h"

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

static void read_on(void *context)
{
    struct bus_connection *bus = context;
    transport_set_reading(&bus->transport,
                          !bus->paused && bus->held == BUS_NOT_HELD && !bus->has_rest);
}

/* Evicted keys free their pages only after compaction, which a burst of writes would outrun. */
static bool must_pause(const struct bus_connection *bus)
{
    const struct node *node = bus->worker->node;
    return bus->is_burst && ledger_is_under_pressure(&node->ledger) &&
           (bus->state == BUS_SERVING_REQUESTS ||
            atomic_load(&node->ledger.resident) > (int64_t)ledger_watermark(node, WATERMARK_STOP));
}

/* Refills are counted as their senders store them, but their values arrive plain, and stay so until
 * this node has a dictionary. The margin is left to what the streams have read already. A stream
 * also carries the writes of clients, so it never waits for a walk through all keys. */
static bool awaits_dictionary(const struct bus_connection *bus)
{
    struct node *node = bus->worker->node;
    if (TORC_LIKELY(!atomic_load_explicit(&node->uses_compression, memory_order_relaxed)) ||
        bus->state != BUS_RECEIVING_STREAM || !compression_is_training(node) ||
        ledger_free(node) > 0) {
        return false;
    }
    const struct budget budget = ledger_budget(node);
    return budget_awaits_slots(&budget);
}

/* What cannot be told apart from the input behind it cannot be refused either. */
bool peer_intake_may_read(struct bus_connection *bus)
{
    if (awaits_dictionary(bus)) {
        bus_set_hold(bus, BUS_HELD_FOR_MEMORY);
        transport_set_reading(&bus->transport, false);
        return false;
    }
    const size_t size =
        ledger_watermark(bus->worker->node, WATERMARK_LIMIT) == 0 ? 0 : large_size(bus);
    if (TORC_LIKELY(size == 0 && !must_pause(bus))) {
        ledger_stop_waiting(&bus->read_waiter);
        return true;
    }
    const bool is_effect = bus->state == BUS_RECEIVING_STREAM;
    const struct need need = {.account = size == 0   ? ACCOUNT_BURSTS
                                         : is_effect ? ACCOUNT_EFFECTS
                                                     : ACCOUNT_PEER_REQUESTS,
                              .kind = NEED_SOON,
                              .bytes = (int64_t)size};
    bus->read_waiter.resume = read_on;
    bus->read_waiter.context = bus;
    if (ledger_reserve(bus->worker, &bus->intake, &bus->read_waiter, need) == ROOM_LATER) {
        transport_set_reading(&bus->transport, false);
        return false;
    }
    return true;
}

void peer_intake_end(struct bus_connection *bus)
{
    ledger_stop_waiting(&bus->read_waiter);
    ledger_stop_waiting(&bus->parts_waiter);
    ledger_release(bus->worker->node, &bus->intake);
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
    bus_respond(bus, id, RESPONSE_DONE, BYTES_LITERAL("-" LEDGER_ERROR "\r\n"));
    parts_drop(&bus->parts, id);
}

/* Judges the request that began last by its first part. The sender has done so too, but it may have
 * more free memory than this node. */
static bool has_too_many_arguments(const struct bus_connection *bus)
{
    struct node *node = bus->worker->node;
    struct frame frame;
    struct request_head fields = {0};
    struct bytes name;
    if (!frame_peek(parts_newest(bus->parts), &frame) || frame.kind != FRAME_REQUEST ||
        !request_head_take(&frame, &fields)) {
        return false;
    }
    const size_t count = request_peek(frame.payload, &name, 1);
    const struct command *command = count == 0 ? NULL : command_find(node->commands, name);
    return command != NULL && request_has_too_many_arguments(
                                  node, &(struct request_size){.command = command, .count = count});
}

static void take_parts(void *context)
{
    struct bus_connection *bus = context;
    struct node *node = bus->worker->node;
    size_t got = 0;
    const size_t size = parts_size(bus->parts, &got);
    if (size >= PEER_INTAKE_MIN && size > bus->intake.bytes &&
        ledger_watermark(node, WATERMARK_LIMIT) != 0) {
        const struct need need = {.account = ACCOUNT_PEER_REQUESTS,
                                  .bytes = (int64_t)size,
                                  .peak = (int64_t)size,
                                  .is_stored = true};
        bus->parts_waiter.resume = take_parts;
        bus->parts_waiter.context = bus;
        const enum room room =
            memory_never_holds(node, size, false) || has_too_many_arguments(bus)
                ? ROOM_REFUSED
                : ledger_reserve(bus->worker, &bus->intake, &bus->parts_waiter, need);
        if (room == ROOM_LATER) {
            return;
        }
        if (room == ROOM_REFUSED) {
            refuse_last(bus);
        }
    }
    ledger_stop_waiting(&bus->parts_waiter);
    buf_append(&bus->out, buf_head(&bus->taken), buf_size(&bus->taken));
    buf_reset(&bus->taken, 0);
    transport_want_send(&bus->transport);
}

void peer_intake_go_on(struct bus_connection *bus)
{
    if (TORC_UNLIKELY(buf_size(&bus->taken) > 0)) {
        take_parts(bus);
    }
    if (TORC_UNLIKELY(bus->intake.bytes > 0)) {
        size_t got = 0;
        (void)parts_size(bus->parts, &got);
        ledger_fill(bus->worker->node, &bus->intake, got + buf_size(&bus->in));
        if (bus->parts == NULL && large_size(bus) == 0) {
            ledger_release(bus->worker->node, &bus->intake);
        }
    }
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
