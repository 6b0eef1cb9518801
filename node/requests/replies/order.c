#include "node/requests/replies/order.h"

#include "base/linked_list.h"
#include "node/core/scripts/declared_keys.h"
#include "node/core/scripts/script_state.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/keys_by_slot.h"
#include "node/requests/machine/last_reads.h"
#include "node/requests/machine/overtaking.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define ARGUMENTS_LOOKED_AT 1024 /* a command with more is a fence over all slots */

#define NOWHERE SLOT_COUNT /* the slot of a request that uses no key */

static const struct place everywhere = {.rank = RANK_FENCE, .slot = FRAME_NO_SLOT};
static const struct place nowhere = {.rank = RANK_READ, .slot = NOWHERE};

static bool has_deferred(const struct order *order, uint16_t slot)
{
    return order->deferred_count > 0 && (order->deferred_slots[slot / 8] >> slot % 8 & 1) != 0;
}

/* True if the request must wait for earlier unfinished writes, whose slots are `data`. */
static bool waits_for_data(struct place place, uint16_t data)
{
    return place.rank == RANK_REFERENCE && data != SLOTS_NONE && data != slots_of(place.slot);
}

/* ---- the rank and slot of a request ---- */

static struct place place_of_script(struct worker *worker, const struct prepared *prepared)
{
    size_t count = 0;
    const struct bytes *keys =
        script_declared_keys(prepared->argv, prepared->request.count, &count);
    if (count == 0) {
        return everywhere;
    }
    const uint16_t slot = key_groups_slot(worker->groups.now, keys[0]);
    for (size_t i = 1; i < count; i++) {
        if (key_groups_slot(worker->groups.now, keys[i]) != slot) {
            return everywhere;
        }
    }
    const bool confined = worker->node->scripts->is_confined(
        worker, prepared->command, prepared->argv, prepared->request.count);
    return (struct place){.rank = confined ? RANK_REFERENCE : RANK_FENCE, .slot = slot};
}

/* In the result, FRAME_NO_SLOT means any slot for a fence, and otherwise a command split by
 * slot. */
static struct place place_of(struct connection *connection, const struct prepared *prepared)
{
    const struct session *session = &connection->session;
    const struct command *command = prepared->command;
    const size_t argc = prepared->request.count;
    struct place place = everywhere;
    if (!prepared_is_valid(prepared) || (command->flags & COMMAND_INTERNAL) != 0) {
        return nowhere;
    }
    if ((atomic_load_explicit(&session->modes, memory_order_relaxed) & SESSION_MULTI) != 0) {
        if ((command->flags & COMMAND_IN_MULTI) == 0) {
            return nowhere; /* it is only queued */
        }
        if (filters_place(connection->worker, session, command, &place)) {
            return place;
        }
    }
    if (argc > ARGUMENTS_LOOKED_AT && command->rank == RANK_FENCE) {
        return everywhere;
    }
    if ((command->flags & COMMAND_SCRIPT) != 0) {
        return connection->large_request.size > 0 ? everywhere
                                                  : place_of_script(connection->worker, prepared);
    }
    if (command->first_key == 0 || command->rank == RANK_MESSAGE) {
        return command->rank == RANK_FENCE ? everywhere : nowhere;
    }
    if (command->route == ROUTE_SPLIT && !prepared->has_id && session->access == ACCESS_ANY &&
        command->rank != RANK_FENCE && argc > (size_t)(command->first_key + command->key_step)) {
        return (struct place){.rank = command->rank, .slot = FRAME_NO_SLOT};
    }
    const bool in_one_slot = !command_leaves_slot(command->flags, connection->worker->groups.now) &&
                             command->route != ROUTE_LOCAL &&
                             (command->first_key == command->last_key ||
                              keys_in_one_slot(connection->worker->groups.now, command,
                                               prepared->argv, argc, prepared->slot));
    return in_one_slot ? (struct place){.rank = command->rank, .slot = prepared->slot} : everywhere;
}

/* ---- unanswered reads ---- */

static bool is_unanswered_read(const struct request *request)
{
    return request->command != NULL && (request->command->flags & COMMAND_WRITE) == 0 &&
           request->state < STATE_EXECUTED;
}

static void list_key(struct order *order, uint64_t hash, uint64_t sequence, uint64_t oldest)
{
    if (!last_reads_add(&order->reads, hash, sequence, oldest)) {
        order->unlisted_read = sequence > order->unlisted_read ? sequence : order->unlisted_read;
    }
}

/* Builds the table of reads from the single-key reads that were queued before it existed. */
static void catch_up(struct connection *connection, uint64_t oldest)
{
    if (connection->order.reads != NULL) {
        return;
    }
    for (const struct request *at = connection->unfinished; at != NULL; at = at->next) {
        if (is_unanswered_read(at) && at->read_hash != 0) {
            list_key(&connection->order, at->read_hash, at->sequence, oldest);
        }
    }
}

void order_list_read(struct connection *connection, const struct request *request,
                     const struct execution *execution)
{
    const struct command *command = execution->command;
    struct order *order = &connection->order;
    if (execution->slot == FRAME_NO_SLOT) {
        return;
    }
    const uint64_t oldest = requests_oldest_sequence(connection);
    catch_up(connection, oldest);
    if ((command->flags & ORDER_HIDDEN_KEYS) != 0 || execution->argc > ARGUMENTS_LOOKED_AT) {
        /* The slot stands for all its keys. */
        list_key(order, execution->slot, request->sequence, oldest);
        return;
    }
    const size_t end = command_keys_end(command, execution->argv, execution->argc);
    list_key(order, execution->hash, request->sequence, oldest);
    for (size_t i = command_key_next(command, (size_t)command->first_key); i < end;
         i = command_key_next(command, i)) {
        list_key(order, key_hash(execution->argv[i]), request->sequence, oldest);
    }
}

static void forget_reads(struct order *order)
{
    free(order->reads);
    order->reads = NULL;
    order->last_read = 0;
}

/* The later of `last`, and the last read that may see the key. */
static uint64_t last_read_of(const struct order *order, uint64_t hash, uint16_t slot, uint64_t last)
{
    const uint64_t of_key = last_reads_find(order->reads, hash);
    const uint64_t of_slot = last_reads_find(order->reads, slot);
    last = of_key > last ? of_key : last;
    return of_slot > last ? of_slot : last;
}

/* The sequence of the last unanswered read that may see what the request writes; 0 = none. */
static uint64_t read_before(struct connection *connection, const struct prepared *prepared,
                            struct place place)
{
    struct order *order = &connection->order;
    const struct command *command = prepared->command;
    if (order->last_read == 0 || place.rank == RANK_READ || place.only_reads ||
        (command->flags & COMMAND_READONLY) != 0) {
        return 0;
    }
    const uint64_t oldest = requests_oldest_sequence(connection);
    if (order->last_read < oldest) {
        forget_reads(order);
        return 0;
    }
    if ((command->flags & ORDER_HIDDEN_KEYS) != 0 ||
        prepared->request.count > ARGUMENTS_LOOKED_AT) {
        return order->last_read;
    }
    catch_up(connection, oldest);
    uint64_t last = last_read_of(order, prepared->hash, prepared->slot, order->unlisted_read);
    const size_t end = command_keys_end(command, prepared->argv, prepared->request.count);
    for (size_t i = command_key_next(command, (size_t)command->first_key); i < end;
         i = command_key_next(command, i)) {
        const struct bytes key = prepared->argv[i];
        last = last_read_of(order, key_hash(key),
                            key_groups_slot(connection->worker->groups.now, key), last);
    }
    return last >= oldest ? last : 0;
}

/* ---- whose turn it is ---- */

/* True if a part of a command that is split by slot would pass a deferred request. */
static bool passes_deferred(const struct connection *connection, const struct prepared *prepared)
{
    const struct order *order = &connection->order;
    const struct command *command = prepared->command;
    const size_t end = command_keys_end(command, prepared->argv, prepared->request.count);
    for (size_t i = (size_t)command->first_key; order->deferred_count > 0 && i < end;
         i = command_key_next(command, i)) {
        if (has_deferred(order,
                         key_groups_slot(connection->worker->groups.now, prepared->argv[i]))) {
            return true;
        }
    }
    return false;
}

static enum turn turn_of(struct connection *connection, const struct prepared *prepared,
                         struct place place)
{
    struct order *order = &connection->order;
    if (place.rank == RANK_FENCE) {
        /* A slot does not keep blocking commands in its order: see request_count_wait. */
        const bool joins = place.slot != FRAME_NO_SLOT &&
                           (prepared->command->flags & COMMAND_BLOCKING) == 0 &&
                           order->unfinished == slots_of(place.slot) && order->deferred_count == 0;
        return joins && read_before(connection, prepared, place) == 0 ? TURN_NOW : TURN_STALLED;
    }
    if (place.slot == NOWHERE) {
        return TURN_NOW;
    }
    const bool is_split = place.slot == FRAME_NO_SLOT;
    if (order->has_fence || (is_split && passes_deferred(connection, prepared))) {
        return TURN_STALLED;
    }
    order->awaited_read = read_before(connection, prepared, place);
    if (is_split) {
        return order->awaited_read == 0 ? TURN_NOW : TURN_STALLED;
    }
    if (order->awaited_read == 0 && !waits_for_data(place, order->data) &&
        !has_deferred(order, place.slot)) {
        return TURN_NOW;
    }
    if (order->deferred_slots == NULL) {
        order->deferred_slots = calloc(SLOT_COUNT / 8, 1);
    }
    return order->deferred_slots != NULL ? TURN_DEFERRED : TURN_STALLED;
}

/* True for MULTI, and for a command that is only queued. Neither uses a key. */
static bool builds_transaction(const struct session *session, const struct command *command)
{
    return (command->flags & COMMAND_IN_MULTI) != 0 ? command_has(command, TRAIT_UNORDERED)
                                                    : session_in_multi(session);
}

enum turn order_decide(struct connection *connection, const struct prepared *prepared,
                       struct place *place)
{
    const struct order *order = &connection->order;
    /* Subscriptions need not wait for each other, and only subscriptions start behind an unfinished
     * one. */
    if (connection->unfinished != NULL && order_is_subscription(connection->unfinished->command) &&
        order_is_subscription(prepared->command) && !connection_completes_exec(connection)) {
        *place = everywhere;
        return TURN_NOW;
    }
    if (order_ends_with_member(connection) && prepared_is_valid(prepared)) {
        *place = place_of(connection, prepared);
        return place->merges || builds_transaction(&connection->session, prepared->command)
                   ? TURN_NOW
                   : TURN_STALLED;
    }
    /* Such a fence may change the session, so the next command cannot even be classified yet. */
    if (order->unfinished != SLOTS_NONE &&
        ((order->has_fence && order->unfinished == SLOTS_SEVERAL) ||
         session_order_is_strict(connection->worker->node, &connection->session))) {
        return TURN_STALLED;
    }
    *place = place_of(connection, prepared);
    return order->unfinished == SLOTS_NONE ? TURN_NOW : turn_of(connection, prepared, *place);
}

static bool reply_buffer_is_unfinished(const struct answer *reply_buffer)
{
    return reply_buffer->acks.count != 0 || buf_size(&reply_buffer->messages) > 0;
}

void order_fence(struct connection *connection, uint16_t slot)
{
    struct order *order = &connection->order;
    if (connection->first != NULL ||
        reply_buffer_is_unfinished(&connection->worker->reply_buffer)) {
        order->unfinished = slots_union(order->unfinished, slots_of(slot));
        order->has_fence = true;
    }
}

/* ---- deferred requests ---- */

static void want_release(struct connection *connection)
{
    if (!connection->order.listed) {
        connection->order.listed = true;
        LIST_APPEND(connection->worker->waits.deferring, connection, order.next, order.previous);
    }
}

static void leave_list(struct connection *connection)
{
    if (connection->order.listed) {
        connection->order.listed = false;
        LIST_REMOVE(connection->worker->waits.deferring, connection, order.next, order.previous);
    }
}

static void mark_deferred(struct order *order, uint16_t slot)
{
    order->deferred_count++;
    if (slot != FRAME_NO_SLOT) {
        order->deferred_slots[slot / 8] |= (uint8_t)(1u << slot % 8);
    }
}

void order_defer(struct connection *connection, struct request *request)
{
    request->awaited_read = connection->order.awaited_read;
    if (connection->order.deferred_count == 0) {
        want_release(connection); /* `data` may include writes that are done */
    }
    mark_deferred(&connection->order, request->slot);
}

void order_note_progress(struct connection *connection)
{
    struct order *order = &connection->order;
    if (order->deferred_count > 0) {
        want_release(connection);
    } else if (connection->first == NULL &&
               !reply_buffer_is_unfinished(&connection->worker->reply_buffer)) {
        order->unfinished = order->data = SLOTS_NONE;
        connection->session.queued_slots = 0;
        order->has_fence = false;
        if (order->last_read != 0) {
            forget_reads(order);
        }
        overtakers_forget(&connection->overtakers);
    }
}

/* Walks the queue and recomputes what is unfinished. Returns the deferred requests that may start
 * now, in order, linked by `previous`. */
static struct request *find_due(struct connection *connection)
{
    struct order *order = &connection->order;
    struct request *due = NULL;
    struct request **end = &due;
    uint64_t oldest_read = UINT64_MAX;
    memset(order->deferred_slots, 0, SLOT_COUNT / 8);
    order->deferred_count = 0;
    order->data = SLOTS_NONE;
    for (struct request *at = connection->unfinished; at != NULL; at = at->next) {
        if (at->deferred) {
            /* A request that is not in WAIT_ORDER yet is still having its arguments copied, and is
             * the last. */
            const bool is_written = at->wait == WAIT_ORDER;
            const struct place place = {.rank = at->rank, .slot = at->slot};
            at->deferred =
                !is_written ? at != connection->unfinished
                            : waits_for_data(place, order->data) || has_deferred(order, at->slot) ||
                                  (oldest_read <= at->awaited_read && !is_unanswered_read(at));
            if (at->deferred) {
                mark_deferred(order, is_written ? at->slot : FRAME_NO_SLOT);
            } else if (is_written) {
                *end = at;
                end = &at->previous;
            }
        }
        if (oldest_read == UINT64_MAX && is_unanswered_read(at)) {
            oldest_read = at->sequence;
        }
        if (at->state != STATE_COMMITTED) {
            order->data = slots_union(order->data, at->data_slots);
        }
    }
    *end = NULL;
    if (order->deferred_count == 0) {
        free(order->deferred_slots);
        order->deferred_slots = NULL;
    }
    return due;
}

void order_release(struct worker *worker)
{
    while (worker->waits.deferring != NULL) {
        struct connection *connection = worker->waits.deferring;
        leave_list(connection);
        assert(connection->order.deferred_count > 0 &&
               connection->order.reply_buffer_data == SLOTS_NONE);
        struct request *next;
        for (struct request *at = find_due(connection); at != NULL; at = next) {
            next = at->previous;
            request_renew_deadline(at);
            request_start(at);
        }
    }
}

void order_forget(struct connection *connection)
{
    leave_list(connection);
    free(connection->order.deferred_slots);
    forget_reads(&connection->order);
    overtakers_forget(&connection->overtakers);
}
