/*
 * Decides in which order the pipelined commands of one connection take effect: data first, then
 * writes that may refer to the data, then messages. See "Order on a connection" in
 * docs/guarantees.md, and the ranks in commands/command.h.
 *
 * Requests for one slot already keep their order (admit.h), and messages are published after all
 * earlier commands (replies.h). This module adds three ways to wait:
 * - A write is *deferred* until certain earlier writes in other slots are done, and so are later
 * requests for its slot. It waits in the connection's queue, and others pass it. A reference waits
 * for data. So does a removal, unless the next write sets its key again. The *last write* waits for
 * all writes, but only until a write in another slot arrives, so no backlog forms. Only the client
 * port has a last write.
 * - A *fence* is a command that nothing may pass. It *stalls* the connection: it stays in the
 * input until all earlier commands are done, and later ones stay there until the fence is done. A
 * fence with all keys in one slot need not wait for requests that use only that slot, unless
 * it may block.
 * - A *member* (machine/member.h) is deferred until all earlier commands are done, except other
 * members: merging keeps their order. Until it is done, later reads of its slots are deferred, and
 * other reads pass it. Later writes become members too, or stall.
 *
 * A write also waits, in one of these ways, for unanswered reads of its keys: a read whose
 * reply is lost is executed again, and must not see the later write. Reads that are executed at
 * once never join the queue, so they delay nothing. Reads do not wait for each other
 * (overtaking.h), with one exception: a checked read may be repeated, so requests wait for it in
 * all its slots (fanout/checked_read.h).
 *
 * One thread: the connection's worker.
 */
#ifndef TORC_NODE_REQUESTS_REPLIES_ORDER_H
#define TORC_NODE_REQUESTS_REPLIES_ORDER_H

#include "node/core/hooks/session_filter.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/prepared.h"
#include "node/requests/machine/request.h"
#include "node/requests/machine/write_slots.h"
#include "node/requests/replies/write_kinds.h"
#include "ring/slot.h"

#include <stdbool.h>
#include <stdint.h>

struct split;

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

/* memcached promises no order. A client of the direct port splits its pipeline by node, so no node
 * knows which write is the last. */
static inline bool order_has_last_write(const struct session *session)
{
    return session->access == ACCESS_ANY && !session->is_memcached;
}

/* True if no write in another slot is known to follow. */
static inline bool order_is_last_write(const struct connection *connection,
                                       const struct prepared *write)
{
    return !write->is_followed && order_has_last_write(&connection->session);
}

/* A larger read is no moment: its repetition would lock many slots for long. */
#define CHECKED_KEYS_MAX 1000

/* True if the command is a checked read, provided that its keys are in several slots: see
 * fanout/checked_read.h. */
static inline bool order_is_checked(const struct command *command, size_t argc)
{
    return command_has(command, TRAIT_CHECKED) && argc - 1 <= CHECKED_KEYS_MAX;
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
        ((place->rank == RANK_READ && connection->last_checked == NULL) ||
         (order->last_read == 0 && !order_is_last_write(connection, prepared) &&
          !write_is_removal(command))) &&
        !session_order_is_strict(connection->worker->node, &connection->session)) {
        return TURN_NOW;
    }
    return order_decide(connection, prepared, place);
}

/* True for a write that is no fence. `rank` is adjusted for its keys and its script. */
static inline bool order_is_ranked_write(uint8_t rank, const struct command *command)
{
    return rank_is_of_writes(rank) && (command->flags & COMMAND_WRITE) != 0;
}

static inline struct write_slots order_slots_of_write(const struct command *command,
                                                      struct place place)
{
    const uint16_t slots = slots_of(place.slot);
    const uint16_t data = place.rank == RANK_DATA ? slots : SLOTS_NONE;
    return (struct write_slots){
        .all = slots, .data = data, .stored = write_is_removal(command) ? SLOTS_NONE : data};
}

/* A write was executed at once. Its reply is in the worker's reply buffer, which waits for
 * replicas. */
static inline void order_note_executed(struct order *order, const struct command *command,
                                       struct place place)
{
    order->unfinished = slots_union(order->unfinished, slots_of(place.slot));
    if (order_is_ranked_write(place.rank, command)) {
        const struct write_slots writes = order_slots_of_write(command, place);
        write_slots_add(&order->writes, writes);
        write_slots_add(&order->buffered, writes);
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
    if (order_is_ranked_write(request->rank, request->command)) {
        request->writes = order_slots_of_write(
            request->command, (struct place){.rank = request->rank, .slot = request->slot});
        write_slots_add(&order->writes, request->writes);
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

/* True if the connection may send a single command of this size as a member now. */
bool order_admits_member(struct connection *connection, size_t key_count, size_t size);
/* Starts a request in the connection's queue as a member, in place of request_start. Its text is a
 * torc.all.* request, whose arguments are `argv`. Unless the request is deferred, all earlier ones
 * must be members or done. Call it right after order_turn or order_admits_member has agreed. */
void order_start_member(struct request *request, const struct bytes *argv, size_t argc);

/* Records a checked read, so that later requests in its slots wait for it. `request` is the last in
 * the queue. */
void order_note_checked(struct connection *connection, struct request *request,
                        const struct split *split);
/* True if a new read may have a slot in common with an unanswered checked read. */
bool order_follows_checked(const struct connection *connection, const struct split *split);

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
