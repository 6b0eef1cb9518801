/*
 * The order in which a connection's commands take effect: data first, then what refers to it, then
 * messages. See "Order on a connection" in docs/guarantees.md, and the ranks in commands/command.h.
 *
 * Requests for one slot keep their order on their way (admit.h), and messages leave after all that
 * came before them (replies.h). That leaves two things to do here. A write that refers to data is
 * *deferred* until earlier data in other slots is written; so is what follows it in its slot. It
 * waits in the queue, and others pass it. A fence *stalls* the connection: it stays in the input
 * until all before it is done, and what follows stays there until the fence is done.
 *
 * A write also waits for the unanswered reads of its keys, in one of these two ways. If the reply
 * to a read is lost, the read is executed again, and must not find the write made. Reads that are
 * executed at once never join the queue, so they hold up nothing. Reads do not wait for each other:
 * see overtaking.h.
 *
 * Fences whose keys are in one slot need not wait for what is in that slot alone, since the slot
 * keeps them in order. One thread: the connection's worker.
 */
#ifndef TORC_NODE_REQUESTS_REPLIES_ORDER_H
#define TORC_NODE_REQUESTS_REPLIES_ORDER_H

#include "node/core/filter.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/prepared.h"
#include "node/requests/machine/request.h"
#include "ring/slot.h"

#include <stdbool.h>
#include <stdint.h>

/* A set of slots, as far as the order needs to know it: none, one as its number + 1, or several. */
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

/* True while the commands are carried out that follow a transaction: see late_commands.h. */
static inline bool connection_completes_exec(const struct connection *connection)
{
    return connection->first != NULL && connection->first->is_incomplete;
}

enum turn { TURN_NOW, TURN_DEFERRED, TURN_STALLED };

/* Call order_turn. */
enum turn order_decide(struct connection *connection, const struct prepared *prepared,
                       struct place *place);

/* When the client's next request may begin. Sets where it stands. */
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
    /* The common case while requests are under way. */
    if (place->rank < RANK_REFERENCE && command->first_key == command->last_key && !order->fenced &&
        order->deferred_count == 0 && (order->last_read == 0 || place->rank == RANK_READ) &&
        !session_order_is_strict(connection->worker->node, &connection->session)) {
        return TURN_NOW;
    }
    return order_decide(connection, prepared, place);
}

/* A write was executed at once. Its reply is in the worker's chunk, which waits for replicas. */
static inline void order_note_executed(struct order *order, struct place place)
{
    const uint16_t slots = slots_of(place.slot);
    order->unfinished = slots_union(order->unfinished, slots);
    if (place.rank == RANK_DATA) {
        order->data = slots_union(order->data, slots);
        order->chunk_data = slots_union(order->chunk_data, slots);
    }
}

/* Call order_note_queued. */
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

/* Commands that may use other keys of their slot than those they name. */
#define ORDER_HIDDEN_KEYS (COMMAND_BATCH | COMMAND_KEY_PATTERNS | COMMAND_ANY_KEY)

/* Call order_note_if_read. */
void order_list_read(struct connection *connection, const struct request *request,
                     const struct execution *execution);

/* `execution` is the request, which is the last in the queue, or a part of it. It was not executed
 * at once. `connection` is NULL if the request is in no client's queue. */
static inline void order_note_if_read(struct connection *connection, struct request *request,
                                      const struct execution *execution)
{
    const struct command *command = execution->command;
    if ((command->flags & COMMAND_WRITE) != 0 || connection == NULL) {
        return;
    }
    connection->order.last_read = request->sequence;
    /* GET and its like are listed only when a write comes. */
    if (TORC_LIKELY(command->last_key == 1 && (command->flags & ORDER_HIDDEN_KEYS) == 0 &&
                    connection->order.reads == NULL)) {
        request->read_hash = execution->hash;
    } else {
        order_list_read(connection, request, execution);
    }
}

/* The request that has just begun is a fence. `slot`: of all its keys; or FRAME_NO_SLOT. */
void order_fence(struct connection *connection, uint16_t slot);
/* Call it when a reply was completed, or the chunk was sealed. */
void order_note_progress(struct connection *connection);
/* True if the next request was stalled, and not all before it is done. */
static inline bool order_stalls(const struct connection *connection)
{
    return connection->order.stalled && connection->first != NULL;
}
/* Before the worker sleeps: starts the deferred requests whose turn has come. */
void order_release(struct worker *worker);
/* Before the connection is freed. */
void order_forget(struct connection *connection);

#endif
