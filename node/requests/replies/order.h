/*
 * Decides in which order the pipelined commands of one connection take effect: data first, then
 * writes that may refer to the data, then messages. See "Order on a connection" in
 * docs/guarantees.md, and the ranks in commands/command.h.
 *
 * Requests for one slot already keep their order (admit.h), and messages are published after all
 * earlier commands (replies.h). This module adds two ways to wait:
 * - A write that may refer to data is *deferred* until earlier data in other slots is written, and
 *   so are later requests for its slot. It waits in the connection's queue, and others pass it.
 * - A *fence* is a command that nothing may pass. It *stalls* the connection: it stays in the
 * input until all earlier commands are done, and later ones stay there until the fence is done. A
 * fence with all keys in one slot need not wait for requests that use only that slot, unless
 * it may block. Neither need an EXEC that may be merged wait for others of that kind: merging keeps
 * their order (transactions/merge/merging.h).
 *
 * A write also waits, in one of these two ways, for unanswered reads of its keys: a read whose
 * reply is lost is executed again, and must not see the later write. Reads that are executed at
 * once never join the queue, so they delay nothing. Reads do not wait for each other: see
 * overtaking.h. One thread: the connection's worker.
 */
#ifndef TORC_NODE_REQUESTS_REPLIES_ORDER_H
#define TORC_NODE_REQUESTS_REPLIES_ORDER_H

#include "node/core/hooks/session_filter.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/prepared.h"
#include "node/requests/machine/request.h"
#include "ring/slot.h"

#include <stdbool.h>
#include <stdint.h>

/* A coarse set of slots in 16 bits: none, exactly one (its number + 1), or several. */
#define SLOTS_NONE 0
#define SLOTS_SEVERAL UINT16_MAX

static inline uint16_t slots_of(uint16_t slot)
{
    return slot < SLOT_COUNT ? (uint16_t)(slot + 1) : SLOTS_SEVERAL;
}

static inline uint16_t slots_union(uint16_t some, uint16_t others)
{
    return some == SLOTS_NONE || some == others ? others
           : others == SLOTS_NONE               ? some
                                                : SLOTS_SEVERAL;
}

/* True for SUBSCRIBE, UNSUBSCRIBE and their kind. They take effect at this node at once, so they
 * need not wait for each other. `command` may be NULL. */
static inline bool order_is_subscription(const struct command *command)
{
    return command != NULL && command->group == GROUP_PUBSUB &&
           (command->flags & COMMAND_SUBSCRIBED) != 0;
}

/* True while the commands run that an EXEC has left for after its commit: see late_commands.h. */
static inline bool connection_completes_exec(const struct connection *connection)
{
    return connection->first != NULL && connection->first->is_incomplete;
}

/* True if the last request in the queue may be merged. Then so may all unfinished ones. */
static inline bool order_ends_with_member(const struct connection *connection)
{
    return connection->last != NULL && request_is_member(connection->last);
}

enum turn { TURN_NOW, TURN_DEFERRED, TURN_STALLED };

/* The slow path of order_turn. */
enum turn order_decide(struct connection *connection, const struct prepared *prepared,
                       struct place *place);

/* Decides when the client's next request may begin. Sets *place to its rank and slot. */
static inline enum turn order_turn(struct connection *connection, const struct prepared *prepared,
                                   struct place *place)
{
    const struct command *command = prepared->command;
    const struct order *order = &connection->order;
    *place = (struct place){.rank = command != NULL ? command->rank : RANK_FENCE,
                            .slot = prepared->slot};
    if (TORC_LIKELY(order->unfinished == SLOTS_NONE && place->rank != RANK_FENCE)) {
        return TURN_NOW;
    }
    /* The common case while other requests are in flight. */
    if (place->rank < RANK_REFERENCE && command->first_key == command->last_key &&
        !order->has_fence && order->deferred_count == 0 &&
        (order->last_read == 0 || place->rank == RANK_READ) &&
        !session_order_is_strict(connection->worker->node, &connection->session)) {
        return TURN_NOW;
    }
    return order_decide(connection, prepared, place);
}

/* A write was executed at once. Its reply is in the worker's reply buffer, which waits for
 * replicas. */
static inline void order_note_executed(struct order *order, struct place place)
{
    const uint16_t slots = slots_of(place.slot);
    order->unfinished = slots_union(order->unfinished, slots);
    if (place.rank == RANK_DATA) {
        order->data = slots_union(order->data, slots);
        order->reply_buffer_data = slots_union(order->reply_buffer_data, slots);
    }
}

/* The slow path of order_note_queued. */
void order_defer(struct connection *connection, struct request *request);

/* A request has joined the connection's queue. */
static inline void order_note_queued(struct connection *connection, struct request *request)
{
    struct order *order = &connection->order;
    const uint16_t slots = slots_of(request->slot);
    connection->session.queued_slots |=
        slots == SLOTS_SEVERAL ? UINT64_MAX : UINT64_C(1) << request->slot % 64;
    order->unfinished = slots_union(order->unfinished, slots);
    if (request->rank == RANK_DATA) {
        request->data_slots = slots;
        order->data = slots_union(order->data, slots);
    }
    if (TORC_UNLIKELY(request->deferred)) {
        order_defer(connection, request);
    }
}

/* Commands that may use keys of their slot that they do not name. */
#define ORDER_HIDDEN_KEYS (COMMAND_BATCH | COMMAND_KEY_PATTERNS | COMMAND_ANY_KEY)

/* The slow path of order_note_if_read. */
void order_list_read(struct connection *connection, const struct request *request,
                     const struct execution *execution);

/* Records a read that was not executed at once, so that later writes wait for it. `request` is the
 * last in the queue, and `execution` is its command or one of its parts. `connection` is NULL if
 * the request is in no client's queue. */
static inline void order_note_if_read(struct connection *connection, struct request *request,
                                      const struct execution *execution)
{
    const struct command *command = execution->command;
    if ((command->flags & COMMAND_WRITE) != 0 || connection == NULL) {
        return;
    }
    connection->order.last_read = request->sequence;
    /* A read of one key enters the table only when a write follows: see catch_up. */
    if (TORC_LIKELY(command->last_key == 1 && (command->flags & ORDER_HIDDEN_KEYS) == 0 &&
                    connection->order.reads == NULL)) {
        request->read_hash = execution->hash;
    } else {
        order_list_read(connection, request, execution);
    }
}

/* Marks the request that has just begun as a fence. `slot`: of all its keys; or FRAME_NO_SLOT. */
void order_fence(struct connection *connection, uint16_t slot);
/* Call it when a reply was completed, or the reply buffer was sealed. */
void order_note_progress(struct connection *connection);
/* True if the next request is stalled, and earlier requests are still unfinished. */
static inline bool order_stalls(const struct connection *connection)
{
    return connection->order.stalled && connection->first != NULL;
}
/* Before the worker sleeps: starts the deferred requests whose turn has come. */
void order_release(struct worker *worker);
/* Call it before the connection is freed. */
void order_forget(struct connection *connection);

#endif
