#include "client/engine/spare_reads.h"

#include "base/error.h"
#include "client/engine/clock.h"
#include "client/engine/dispatch.h"
#include "client/engine/engine.h"
#include "client/engine/outcome.h"
#include "client/rules/read_moves.h"

/* A reply counts as so many bytes of the flow. */
#define REPLY_WEIGHT 256

/* Spares for one kind of read. */
struct lane {
    size_t first, end; /* among the connections of the spare node */
    struct connection *ready[SPARES_PER_NODE];
    size_t ready_count;
    bool is_wanted; /* a read has found none ready */
};

/* One look at a stuck connection. */
struct relief {
    struct torc *handle;
    struct connection *stuck;
    uint64_t now_ms;
    uint8_t slots[SLOT_COUNT / 8]; /* those that have calls on it */
    struct read_moves moves;
    struct node *spares;
    struct repeat_counts repeats;
    struct lane ordinary, suspects;
};

/* ---- stuck connections ---- */

/* How long a call may wait before it is overdue. */
static uint64_t patience_ms(const struct torc *handle, uint64_t round_trip_ms, uint64_t least_ms)
{
    const uint64_t distant_ms = STUCK_ROUND_TRIPS * round_trip_ms;
    const uint64_t share_ms = handle->options.timeout_ms / 4;
    least_ms = least_ms < share_ms ? least_ms : share_ms;
    return least_ms > distant_ms ? least_ms : distant_ms;
}

/* For a call in flight. */
static uint64_t waiting_since_ms(const struct connection *connection, const struct call *call)
{
    return call->sent_ms > connection->flow_ms ? call->sent_ms : connection->flow_ms;
}

/* How long the first call had waited at the connection's latest reply, if that call is a read. */
static uint64_t queue_time_ms(const struct connection *connection)
{
    const struct call *first = connection->in_flight.first;
    if (first == NULL || !first->route.readonly) {
        return 0;
    }
    const uint64_t since_ms = waiting_since_ms(connection, first);
    return connection->received_ms > since_ms ? connection->received_ms - since_ms : 0;
}

/* When the connection will be stuck, unless it gets on. One that works through a queue of slow
 * reads is only busy, so the time in that queue counts as its round trip. */
static uint64_t stuck_at_ms(const struct torc *handle, const struct connection *connection,
                            uint64_t now_ms)
{
    const uint64_t least_ms = connection->node->use == NODE_SPARE ? STUCK_SPARE_MS : STUCK_MS;
    const struct call *first = connection->in_flight.first;
    const uint64_t since_ms = first != NULL ? waiting_since_ms(connection, first) : now_ms;
    const uint64_t round_trip_ms = connection->round_trip_ms > 0
                                       ? connection->round_trip_ms
                                       : handle->spare_reads.round_trip_ms;
    const uint64_t queue_ms = queue_time_ms(connection);
    return since_ms + queue_ms +
           patience_ms(handle, queue_ms > round_trip_ms ? queue_ms : round_trip_ms, least_ms);
}

/* Only the timers set was_stuck, since they have read all that has arrived. */
static bool is_stuck(const struct torc *handle, const struct connection *connection,
                     uint64_t now_ms)
{
    return connection->was_stuck && connection->in_flight.count > 0 && !connection->failed &&
           now_ms >= stuck_at_ms(handle, connection, now_ms);
}

/* Other connections have one call each, or are to replicas that answer without waiting. */
static bool may_get_stuck(const struct node *node)
{
    return node->use == NODE_SHARED || node->use == NODE_TRACKED || node->use == NODE_SPARE;
}

void spare_reads_watch(struct torc *handle, const struct connection *connection, uint64_t now_ms)
{
    if (connection == NULL) {
        engine_schedule(handle, now_ms + STUCK_SPARE_MS);
    } else if (connection->in_flight.count + connection->queue.count > 0 &&
               may_get_stuck(connection->node) && !is_stuck(handle, connection, now_ms)) {
        engine_schedule(handle, stuck_at_ms(handle, connection, now_ms));
    }
}

static void keep_shortest(uint64_t *shortest_ms, uint64_t round_trip_ms)
{
    if (*shortest_ms == 0 || round_trip_ms < *shortest_ms) {
        *shortest_ms = round_trip_ms;
    }
}

void spare_reads_note_arrival(struct torc *handle, struct connection *connection,
                              size_t reply_count)
{
    connection->flow_size += reply_count * REPLY_WEIGHT;
    if (connection->flow_size >= STUCK_FLOW_SIZE) {
        connection->flow_size = 0;
        connection->flow_ms = clock_now_ms();
    }
    const struct call *first = connection->in_flight.first;
    if (reply_count == 0 || first == NULL || first->subscription != NULL || first->route.blocking) {
        return;
    }
    connection->repeat_count = 0;
    if (TORC_UNLIKELY(first->repeat == REPEAT_PENDING)) {
        engine_schedule(handle, connection->received_ms); /* more reads may follow it now */
    }
    const uint64_t round_trip_ms = 1 + connection->received_ms - first->sent_ms;
    keep_shortest(&connection->round_trip_ms, round_trip_ms);
    keep_shortest(&handle->spare_reads.shortest_ms, round_trip_ms);
    handle->spare_reads.round_trip_ms = connection->round_trip_ms;
}

/* ---- spares ---- */

static bool is_greeted(const struct connection *spare)
{
    return spare->state == CONNECTION_OPEN && !spare->failed && spare->greeting.replies_due == 0;
}

static void find_ready(const struct relief *relief, struct lane *lane)
{
    for (size_t i = lane->first; i < lane->end; i++) {
        struct connection *spare = relief->spares->connections[i];
        if (is_greeted(spare) && !is_stuck(relief->handle, spare, relief->now_ms)) {
            lane->ready[lane->ready_count++] = spare;
        }
    }
}

/* Opens one spare at a time. A frozen node greets none, so it gets few connections. */
static void open_spare(const struct relief *relief, const struct lane *lane)
{
    struct torc *handle = relief->handle;
    struct node *spares = relief->spares;
    if (!lane->is_wanted || relief->now_ms < spares->spare_due_ms) {
        return;
    }
    size_t index = lane->first;
    while (index < lane->end && is_greeted(spares->connections[index])) {
        index++;
    }
    if (index < lane->end && spares->connections[index]->state == CONNECTION_CLOSED) {
        spares->spare_due_ms = relief->now_ms + handle->options.connect_timeout_ms;
        spares->connections[index]->round_trip_ms = relief->stuck->round_trip_ms;
        dispatch_open(handle, spares->connections[index]);
        outcome_connection_failed(handle, spares->connections[index]);
    }
}

void spare_reads_note_greeting(struct torc *handle, struct connection *spare)
{
    spare->node->spare_due_ms = 0;
    engine_schedule(handle, spare->received_ms);
}

static bool has_read(const struct call *call)
{
    while (call != NULL && (call->completed || !call->route.readonly)) {
        call = call->next;
    }
    return call != NULL;
}

/* Closes a spare for which no call waits, if it has long been idle, or owes replies for longer than
 * a call may take. */
static void close_if_unused(struct torc *handle, struct connection *spare, uint64_t now_ms)
{
    const bool owes_replies = spare->in_flight.count > 0 || spare->greeting.replies_due > 0;
    const uint64_t silent_ms = owes_replies ? handle->options.timeout_ms : SPARE_IDLE_MS;
    if (spare->state == CONNECTION_OPEN && now_ms >= spare->received_ms + silent_ms &&
        spare->queue.count == 0 && !has_read(spare->in_flight.first)) {
        connection_fail(spare, TORC_OK, "the spare connection was not used");
        outcome_connection_failed(handle, spare);
    }
}

/* ---- the budget of repeats ---- */

/* A repeat is slow if it waits on its spare for as long as makes a shared connection stuck. The
 * spare's own round trips are no measure, since all of its reads may have been slow. */
static void charge_slow_repeats(struct torc *handle, struct connection *spare, uint64_t now_ms)
{
    const uint64_t quick_ms = patience_ms(handle, handle->spare_reads.shortest_ms, STUCK_MS);
    for (struct call *call = spare->in_flight.first; call != NULL; call = call->next) {
        if (call->repeat != REPEAT_PENDING) {
            continue;
        }
        const uint64_t slow_at_ms = waiting_since_ms(spare, call) + quick_ms;
        if (now_ms < slow_at_ms) {
            engine_schedule(handle, slow_at_ms);
            return;
        }
        call->repeat = REPEAT_SLOW;
        repeat_budget_spend(&spare->node->repeats, now_ms);
    }
}

static size_t count_in(const struct node *spares, enum call_repeat repeat)
{
    size_t count = 0;
    for (size_t i = 0; i < spares->connection_count; i++) {
        const struct connection *spare = spares->connections[i];
        for (const struct call *call = spare->in_flight.first; call != NULL; call = call->next) {
            count += call->repeat == repeat;
        }
        for (const struct call *call = spare->queue.first; call != NULL; call = call->next) {
            count += call->repeat == repeat;
        }
    }
    return count;
}

static struct repeat_counts count_repeats(const struct relief *relief)
{
    const size_t pending = count_in(relief->spares, REPEAT_PENDING);
    const size_t unanswered = pending + count_in(relief->spares, REPEAT_SLOW);
    const size_t made = relief->stuck->repeat_count;
    return (struct repeat_counts){.pending = pending,
                                  .answered = made > unanswered ? made - unanswered : 0};
}

/* ---- choosing reads ---- */

static void mark_slots(struct relief *relief, const struct call_list *list)
{
    for (const struct call *call = list->first; call != NULL; call = call->next) {
        if (call_is_in_slot_order(call)) {
            relief->slots[call->route.slot / 8] |= (uint8_t)(1U << call->route.slot % 8);
        }
    }
}

/* True if the call waits for the stuck connection, and can be taken away. */
static bool is_held_up(const struct relief *relief, const struct call *call)
{
    const struct connection *stuck = relief->stuck;
    switch (call->place) {
    case CALL_QUEUED: return call->connection == stuck;
    case CALL_IN_FLIGHT:
        return call->connection == stuck && call != stuck->in_flight.first && call->pins == 0 &&
               call->stream_end <= stuck->sent_bytes && call->repeat == REPEAT_NONE;
    case CALL_HELD:
        return (relief->slots[call->route.slot / 8] & 1U << call->route.slot % 8) != 0 &&
               !call->route.needs_client_port && call->ask_target == NULL;
    default: return false;
    }
}

static bool could_move(const struct relief *relief, const struct call *call)
{
    return call->route.readonly && call->target == NULL && !call->asking &&
           is_held_up(relief, call);
}

/* A write that has timed out is not among the live calls, but may still be executed. The first call
 * of a stuck connection may be such a read. */
static void note_in_flight(struct relief *relief, const struct connection *connection)
{
    const struct call *first = connection->in_flight.first;
    if (first != NULL && first->route.readonly &&
        is_stuck(relief->handle, connection, relief->now_ms)) {
        read_moves_note_staying(&relief->moves, NULL, &first->route, true);
    }
    for (const struct call *call = first; call != NULL; call = call->next) {
        if (call->completed && !call->route.readonly) {
            read_moves_note_staying(&relief->moves, call->origin, &call->route, true);
        }
    }
}

/* 0 or TORC_ENOMEM. */
static int note_calls(struct relief *relief)
{
    const struct torc *handle = relief->handle;
    size_t count = handle->outstanding;
    for (size_t i = 0; i < handle->nodes.count; i++) {
        count += handle->nodes.items[i]->outstanding;
    }
    if (read_moves_init(&relief->moves, count) != TORC_OK) {
        return TORC_ENOMEM;
    }
    mark_slots(relief, &relief->stuck->in_flight);
    mark_slots(relief, &relief->stuck->queue);
    for (size_t i = 0; i < handle->nodes.count; i++) {
        const struct node *node = handle->nodes.items[i];
        for (size_t j = 0; node->outstanding > 0 && j < node->connection_count; j++) {
            note_in_flight(relief, node->connections[j]);
        }
    }
    for (const struct call *call = handle->live; call != NULL; call = call->live_next) {
        /* These two will look for moved reads when their turn comes. */
        const bool comes_later = call->place == CALL_BEHIND_READ || call->place == CALL_BEHIND_MOVE;
        if (!comes_later && !could_move(relief, call)) {
            read_moves_note_staying(&relief->moves, call->origin, &call->route,
                                    !call->route.readonly && call->place == CALL_IN_FLIGHT);
        }
    }
    for (const struct call *call = handle->live; call != NULL; call = call->live_next) {
        if (could_move(relief, call)) {
            read_moves_note_read(&relief->moves, call->origin, &call->route,
                                 call->place == CALL_IN_FLIGHT);
        }
    }
    return TORC_OK;
}

/* The same for all reads of a thread and slot. NULL: the read stays. */
static struct lane *lane_of(struct relief *relief, const struct call *call)
{
    const enum read_move move = read_moves_decide(&relief->moves, call->origin, &call->route);
    if (move == READ_STAYS) {
        return NULL;
    }
    return move == READ_SUSPECT ? &relief->suspects : &relief->ordinary;
}

/* True if the read has a spare, and the budget allows it to go there. */
static bool is_chosen(struct relief *relief, const struct call *call)
{
    struct lane *lane = could_move(relief, call) ? lane_of(relief, call) : NULL;
    if (lane == NULL) {
        return false;
    }
    const bool may_repeat =
        repeat_budget_allowance(&relief->spares->repeats, relief->repeats, relief->now_ms) > 0;
    if (!read_moves_take(&relief->moves, call->origin, &call->route, may_repeat)) {
        return false;
    }
    lane->is_wanted = lane->ready_count == 0;
    return !lane->is_wanted;
}

/* ---- moving reads ---- */

/* False: there is no memory for its placeholder. */
static bool take_away(struct torc *handle, struct call *call)
{
    if (call->place == CALL_HELD) {
        slot_order_remove(handle, call);
        return true;
    }
    return connection_withdraw(call->connection, call) == TORC_OK;
}

static void move_reads(struct relief *relief)
{
    struct torc *handle = relief->handle;
    struct call_list moving = {0};
    /* Take all of them first: each one that leaves its slot may release other calls. */
    for (struct call *call = handle->live; call != NULL; call = call->live_next) {
        const bool was_sent = call->place == CALL_IN_FLIGHT;
        if (!is_chosen(relief, call)) {
            continue;
        }
        if (!take_away(handle, call)) {
            break;
        }
        if (was_sent) {
            call->repeat = REPEAT_PENDING;
            relief->repeats.pending++;
            relief->stuck->repeat_count++;
        }
        read_order_note_move(handle, call);
        call_list_append(&moving, call);
    }
    for (struct call *call; (call = call_list_take(&moving)) != NULL;) {
        if (call->connection != NULL) {
            slot_order_returned(handle, call, SLOT_ORDER_NOT_EXECUTED);
        }
        call->has_moved = true;
        call->near_source = NULL; /* no change of the key would be reported */
        const struct lane *lane = lane_of(relief, call);
        dispatch_on(handle, lane->ready[call->route.slot % lane->ready_count], call);
    }
}

/* `is_timer`: it may spend time although no spare is ready, and open one. */
static void relieve(struct torc *handle, struct connection *stuck, bool is_timer, uint64_t now_ms)
{
    struct node *spares =
        nodes_get_for(&handle->nodes, &stuck->node->endpoint, NODE_SPARE, SPARES_PER_NODE);
    engine_schedule(handle, now_ms + STUCK_SPARE_MS);
    if (spares == NULL) {
        return;
    }
    struct relief relief = {.handle = handle,
                            .stuck = stuck,
                            .now_ms = now_ms,
                            .spares = spares,
                            .suspects = {.first = 0, .end = 1},
                            .ordinary = {.first = 1, .end = SPARES_PER_NODE}};
    find_ready(&relief, &relief.ordinary);
    find_ready(&relief, &relief.suspects);
    const bool may_act =
        relief.ordinary.ready_count > 0 ||
        (is_timer && (relief.suspects.ready_count > 0 || now_ms >= spares->spare_due_ms));
    if (!may_act || note_calls(&relief) != TORC_OK) {
        return;
    }
    relief.repeats = count_repeats(&relief);
    move_reads(&relief);
    read_moves_deinit(&relief.moves);
    open_spare(&relief, &relief.ordinary);
    open_spare(&relief, &relief.suspects);
}

void spare_reads_divert(struct torc *handle, struct connection *connection)
{
    const uint64_t now_ms = clock_now_ms();
    connection->was_stuck = is_stuck(handle, connection, now_ms);
    if (connection->was_stuck && has_read(connection->queue.first)) {
        relieve(handle, connection, false, now_ms);
    }
}

static void run_connection(struct torc *handle, struct connection *connection, uint64_t now_ms)
{
    if (connection->node->use == NODE_SPARE) {
        charge_slow_repeats(handle, connection, now_ms);
        close_if_unused(handle, connection, now_ms);
    }
    if (connection->in_flight.count == 0) {
        if (connection->queue.count > 1) {
            engine_schedule(handle, stuck_at_ms(handle, connection, now_ms));
        }
        return;
    }
    const uint64_t due_ms = stuck_at_ms(handle, connection, now_ms);
    /* A node that is avoided gets one command at a time, and no further connection. */
    if (connection->node->breaker.state != BREAKER_CLOSED) {
        connection->was_stuck = false;
        return;
    }
    connection->was_stuck = now_ms >= due_ms && !connection->failed;
    const bool holds_reads = has_read(connection->in_flight.first->next) ||
                             has_read(connection->queue.first) ||
                             (handle->slot_order.count > 0 && handle->outstanding > 0);
    if (holds_reads && connection->was_stuck) {
        relieve(handle, connection, true, now_ms);
    } else if (holds_reads) {
        engine_schedule(handle, due_ms);
    }
}

void spare_reads_run(struct torc *handle, uint64_t now_ms)
{
    /* A new spare node may shift the others up. One that is visited twice comes to no harm. */
    for (size_t i = 0; i < handle->nodes.count; i++) {
        const struct node *node = handle->nodes.items[i];
        for (size_t j = 0; may_get_stuck(node) && j < node->connection_count; j++) {
            run_connection(handle, node->connections[j], now_ms);
        }
    }
}
