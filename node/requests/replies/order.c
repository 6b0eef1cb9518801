#include "node/requests/replies/order.h"

#include "base/linked_list.h"
#include "node/core/scripts/declared_keys.h"
#include "node/core/scripts/script_state.h"
#include "node/requests/machine/abandon.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/giving_up.h"
#include "node/requests/machine/keys_by_slot.h"
#include "node/requests/machine/last_reads.h"
#include "node/requests/machine/member.h"
#include "node/requests/machine/overtaking.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define ARGUMENTS_LOOKED_AT 1024 /* a command with more is a fence over all slots */

/* Writes in one slot are faster by themselves. So after this many have joined a member over slots,
 * the next one stalls until all members are done. */
#define JOINED_MAX 128

#define NOWHERE SLOT_COUNT /* the slot of a request that uses no key */

static const struct place everywhere = {.rank = RANK_FENCE, .slot = FRAME_NO_SLOT};
static const struct place nowhere = {.rank = RANK_READ, .slot = NOWHERE};

static bool has_deferred(const struct order *order, uint16_t slot)
{
    return order->deferred_count > 0 && (order->deferred_slots[slot / 8] >> slot % 8 & 1) != 0;
}

/* False without memory. */
static bool make_bitmap(struct order *order)
{
    if (order->deferred_slots == NULL) {
        order->deferred_slots = calloc(SLOT_COUNT / 8, 1);
    }
    return order->deferred_slots != NULL;
}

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

/* What decides for which earlier writes a request waits. */
struct standing {
    struct place place;
    bool is_last_write;
    bool is_final_removal; /* the next write is not known to set its key again */
};

static bool waits_for_writes(const struct order *order, struct standing standing)
{
    const uint16_t awaited = standing.is_last_write                  ? order->writes.all
                             : standing.place.rank == RANK_REFERENCE ? order->writes.data
                             : standing.is_final_removal             ? order->writes.stored
                                                                     : SLOTS_NONE;
    return slots_have_other(awaited, standing.place.slot);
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

/* For a command that is split by slot, and has several keys. */
static struct place place_of_split(const struct connection *connection,
                                   const struct prepared *prepared)
{
    const struct command *command = prepared->command;
    const size_t argc = prepared->request.count;
    /* A read needs its slot only behind a checked read, which it may follow or must wait for. */
    if ((command->rank != RANK_READ || connection->last_checked != NULL) &&
        argc <= ARGUMENTS_LOOKED_AT &&
        keys_in_one_slot(connection->worker->groups.now, command, prepared->argv, argc,
                         prepared->slot)) {
        return (struct place){.rank = command->rank, .slot = prepared->slot};
    }
    return write_is_small_split(prepared)
               ? everywhere
               : (struct place){.rank = command->rank, .slot = FRAME_NO_SLOT};
}

/* In the result, FRAME_NO_SLOT means any slot for a fence, and otherwise a command split by
 * slot. */
static struct place place_of(struct connection *connection, const struct prepared *prepared)
{
    const struct session *session = &connection->session;
    const struct command *command = prepared->command;
    const size_t argc = prepared->request.count;
    struct place place = everywhere;
    if (!prepared_is_valid(prepared) || (command->flags & COMMAND_INTERNAL) != 0 ||
        command_lacks_value(command, argc)) {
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
        return place_of_split(connection, prepared);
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

void order_note_checked(struct connection *connection, struct request *request,
                        const struct split *split)
{
    const uint64_t oldest = requests_oldest_sequence(connection);
    catch_up(connection, oldest);
    connection->order.last_read = request->sequence;
    for (size_t i = 0; i < split->part_count; i++) {
        list_key(&connection->order, split->parts[i].slot, request->sequence, oldest);
    }
}

/* The later of `last`, and the last read that stands for the whole slot. */
static uint64_t last_read_of_slot(const struct order *order, uint16_t slot, uint64_t last)
{
    const uint64_t of_slot = last_reads_find(order->reads, slot);
    return of_slot > last ? of_slot : last;
}

bool order_follows_checked(const struct connection *connection, const struct split *split)
{
    if (connection->last_checked == NULL) {
        return false;
    }
    const uint64_t oldest = requests_oldest_sequence(connection);
    uint64_t last = connection->order.unlisted_read;
    for (size_t i = 0; i < split->part_count && last < oldest; i++) {
        last = last_read_of_slot(&connection->order, split->parts[i].slot, last);
    }
    return last >= oldest;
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
    return last_read_of_slot(order, slot, of_key > last ? of_key : last);
}

/* For a read: the sequence of a checked read in its slots that it must wait for; 0 = none. */
static uint64_t checked_before(const struct connection *connection, const struct prepared *prepared,
                               struct place place)
{
    const struct order *order = &connection->order;
    const struct command *command = prepared->command;
    const size_t argc = prepared->request.count;
    const bool is_split = place.slot == FRAME_NO_SLOT;
    if (connection->last_checked == NULL ||
        (is_split && !order->repeats_reads && order_is_checked(command, argc))) {
        return 0;
    }
    if (argc > ARGUMENTS_LOOKED_AT) {
        return order->last_read;
    }
    uint64_t last =
        last_read_of_slot(order, is_split ? prepared->slot : place.slot, order->unlisted_read);
    for (size_t i = 2; is_split && i < argc; i++) {
        const uint16_t slot = key_groups_slot(connection->worker->groups.now, prepared->argv[i]);
        last = last_read_of_slot(order, slot, last);
    }
    return last >= requests_oldest_sequence(connection) ? last : 0;
}

/* The sequence of the last unanswered read that the request must not pass; 0 = none. */
static uint64_t read_before(struct connection *connection, const struct prepared *prepared,
                            struct place place)
{
    struct order *order = &connection->order;
    const struct command *command = prepared->command;
    if (order->last_read == 0) {
        return 0;
    }
    if (place.rank == RANK_READ || place.only_reads || (command->flags & COMMAND_READONLY) != 0) {
        return checked_before(connection, prepared, place);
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

/* ---- members ---- */

static bool ends_with_member(const struct connection *connection)
{
    return connection->last != NULL && connection->last->is_member;
}

static bool has_room_for_member(struct order *order)
{
    return order->member_bytes <= MEMBERS_SIZE_MAX && make_bitmap(order);
}

bool order_admits_member(struct connection *connection, size_t key_count, size_t size)
{
    return member_is_allowed(connection->worker, &connection->session, key_count, size) &&
           has_room_for_member(&connection->order);
}

/* True for a single write that has the same result as part of a transaction. */
static bool suits_transaction(const struct prepared *prepared, struct place place)
{
    const struct command *command = prepared->command;
    if (!rank_is_of_writes(command->rank) || prepared->has_id) {
        return false;
    }
    return place.rank == RANK_FENCE
               ? write_is_small_split(prepared)
               : place.slot < SLOT_COUNT &&
                     (command->flags & (COMMAND_LONG | COMMAND_KEY_PATTERNS)) == 0 &&
                     !command_has(command, TRAIT_NO_MULTI);
}

/* True if the request is to be a member. One in a single slot only joins earlier members. */
static bool becomes_member(struct connection *connection, const struct prepared *prepared,
                           struct place place, bool is_strict)
{
    struct order *order = &connection->order;
    const bool may_join = order->member_bytes > 0 && order->joined_count < JOINED_MAX && !is_strict;
    if (place.slot == NOWHERE || (place.rank != RANK_FENCE && !may_join)) {
        return false;
    }
    if (place.merges) {
        return has_room_for_member(order);
    }
    return suits_transaction(prepared, place) &&
           order_admits_member(connection, prepared->request.count - 1, prepared->request.consumed);
}

static enum turn turn_of_member(struct connection *connection, struct place *place)
{
    struct order *order = &connection->order;
    if (order->has_fence && order->unfinished != SLOTS_NONE) {
        return TURN_STALLED;
    }
    order->joined_count = place->rank == RANK_FENCE ? 0 : order->joined_count + 1;
    *place = (struct place){.rank = RANK_FENCE, .slot = FRAME_NO_SLOT, .merges = true};
    const bool follows_only_members = ends_with_member(connection) && !connection->last->deferred;
    return order->unfinished == SLOTS_NONE || follows_only_members ? TURN_NOW : TURN_DEFERRED;
}

/* ---- whose turn it is ---- */

/* The writes that were the last now wait only for what their rank demands. */
static void end_last_write(struct connection *connection)
{
    if (connection->order.last_write != 0 && connection->order.deferred_count > 0) {
        want_release(connection);
    }
    connection->order.last_write = 0;
}

static struct standing standing_of(const struct connection *connection,
                                   const struct prepared *prepared, struct place place)
{
    const bool writes = rank_is_of_writes(place.rank) && !place.only_reads &&
                        (prepared->command->flags & COMMAND_READONLY) == 0;
    return (struct standing){.place = place,
                             .is_last_write = writes && order_is_last_write(connection, prepared),
                             .is_final_removal =
                                 write_is_removal(prepared->command) && !prepared->is_replaced};
}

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
        const bool publishes = prepared->command != NULL &&
                               prepared->command->rank == RANK_MESSAGE &&
                               !session_in_multi(&connection->session);
        return publishes && order->member_bytes > 0 ? TURN_STALLED : TURN_NOW;
    }
    const bool is_split = place.slot == FRAME_NO_SLOT;
    if (order->has_fence || (order->member_bytes > 0 && place.rank != RANK_READ) ||
        (is_split && passes_deferred(connection, prepared))) {
        return TURN_STALLED;
    }
    if (prepared->is_followed) {
        end_last_write(connection);
    }
    order->awaited_read = read_before(connection, prepared, place);
    const bool waits = order->awaited_read != 0 ||
                       waits_for_writes(order, standing_of(connection, prepared, place));
    if (!waits && (is_split || !has_deferred(order, place.slot))) {
        order->removal = place.rank == RANK_READ ? order->removal : NULL;
        return TURN_NOW;
    }
    order->dispatched = prepared;
    return !is_split && make_bitmap(order) ? TURN_DEFERRED : TURN_STALLED;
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
    const bool is_busy = order->unfinished != SLOTS_NONE;
    const bool is_strict = session_order_is_strict(connection->worker->node, &connection->session);
    /* Such a fence may change the session, so the next command cannot even be classified yet. */
    if ((order->has_fence && order->unfinished == SLOTS_SEVERAL) ||
        (is_busy && is_strict && !(ends_with_member(connection) && prepared_is_valid(prepared)))) {
        return TURN_STALLED;
    }
    *place = place_of(connection, prepared);
    if (becomes_member(connection, prepared, *place, is_strict)) {
        return turn_of_member(connection, place);
    }
    place->merges = false;
    if (is_busy && is_strict) {
        return builds_transaction(&connection->session, prepared->command) ? TURN_NOW
                                                                           : TURN_STALLED;
    }
    return is_busy ? turn_of(connection, prepared, *place) : TURN_NOW;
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

static void mark_slot(struct order *order, uint16_t slot)
{
    if (slot != FRAME_NO_SLOT) {
        order->deferred_slots[slot / 8] |= (uint8_t)(1u << slot % 8);
    }
}

static void mark_member(struct order *order, const struct request *member)
{
    size_t count = 0;
    const uint16_t *slots = member_slots(member, &count);
    for (size_t i = 0; i < count; i++) {
        mark_slot(order, slots[i]);
    }
    order->member_bytes += (uint32_t)buf_size(&member->text);
}

/* The node has accepted a write, and has deferred it. That tells more about the write before it. */
static void note_deferred_write(struct connection *connection, struct request *write)
{
    struct order *order = &connection->order;
    const struct prepared *sent = order->dispatched;
    if (order_is_last_write(connection, sent) &&
        (order->last_write == 0 || order->last_write_slot != write->slot)) {
        order->last_write = write->sequence;
        order->last_write_slot = write->slot;
    }
    if (order->removal != NULL && write_sets_key(sent) && sent->hash == order->removal_hash &&
        write->database == order->removal->database) {
        order->removal->is_replaced = true;
    }
    write->is_replaced = sent->is_replaced;
    order->removal = write_removes_one_key(sent) ? write : NULL;
    order->removal_hash = order->removal != NULL ? sent->hash : 0;
}

static void note_deferred(struct order *order, struct request *request)
{
    if (order->first_deferred == NULL) {
        order->first_deferred = request;
        order->first_deferred_sequence = request->sequence;
    }
}

void order_defer(struct connection *connection, struct request *request)
{
    struct order *order = &connection->order;
    request->awaited_read = order->awaited_read;
    if (order_is_ranked_write(request->rank, request->command)) {
        note_deferred_write(connection, request);
    }
    order->deferred_count++;
    note_deferred(order, request);
    mark_slot(order, request->slot);
    want_release(connection); /* `writes` may include writes that are done */
}

void order_start_member(struct request *request, const struct bytes *argv, size_t argc)
{
    struct connection *connection = request->connection;
    struct order *order = &connection->order;
    request->is_member = true;
    member_note_slots(request, argv, argc);
    mark_member(order, request);
    order->unfinished = SLOTS_SEVERAL;
    if ((request->command->flags & COMMAND_WRITE) != 0) {
        end_last_write(connection);
        order->removal = NULL;
    }
    if (request->deferred) {
        request_start(request);
    } else {
        order->deferred_count++;
        request->worker->node->merge(request, argv, argc);
    }
}

static void forget_deferred(struct connection *connection)
{
    struct order *order = &connection->order;
    leave_list(connection);
    free(order->deferred_slots);
    order->deferred_slots = NULL;
    order->first_deferred = NULL;
    order->deferred_count = order->member_bytes = 0;
}

void order_note_progress(struct connection *connection)
{
    struct order *order = &connection->order;
    if (order->deferred_count > 0) {
        if (connection->first != NULL) {
            want_release(connection);
            return;
        }
        forget_deferred(connection); /* they were members */
    }
    if (connection->first == NULL &&
        !reply_buffer_is_unfinished(&connection->worker->reply_buffer)) {
        order->unfinished = SLOTS_NONE;
        order->writes = (struct write_slots){0};
        connection->session.queued_slots = 0;
        order->has_fence = false;
        if (order->last_read != 0) {
            forget_reads(order);
        }
        overtakers_forget(&connection->overtakers);
    }
}

/* What find_due has met so far, besides what it puts into `struct order`. */
struct earlier {
    uint64_t oldest_read; /* the sequence of the oldest unanswered read */
    bool has_checked;     /* a checked read is unanswered */
    bool holds_members;   /* a request that is no member is unfinished */
};

/* True if a deferred request has to wait on. `order` has only the requests before it. */
static bool still_waits(const struct order *order, const struct request *request,
                        struct earlier earlier)
{
    if (request->is_member) {
        return earlier.holds_members;
    }
    const struct standing standing = {
        .place = {.rank = request->rank, .slot = request->slot},
        .is_last_write = order->last_write != 0 && request->sequence >= order->last_write &&
                         request->writes.all != SLOTS_NONE,
        .is_final_removal = write_is_removal(request->command) && !request->is_replaced};
    return waits_for_writes(order, standing) || has_deferred(order, request->slot) ||
           (is_unanswered_read(request) ? earlier.has_checked
                                        : earlier.oldest_read <= request->awaited_read);
}

/* Adds an unfinished request to what later ones may have to wait for. */
static void note_unfinished(struct order *order, const struct request *request,
                            struct earlier *earlier)
{
    order->deferred_count += request->deferred || request->is_member;
    if (request->is_member) {
        mark_member(order, request);
        return;
    }
    if (request->deferred && request->wait == WAIT_ORDER) {
        mark_slot(order, request->slot);
    }
    if (earlier->oldest_read == UINT64_MAX && is_unanswered_read(request)) {
        earlier->oldest_read = request->sequence;
    }
    earlier->has_checked |= request->is_checked && is_unanswered_read(request);
    earlier->holds_members = true;
    write_slots_add(&order->writes, request->writes);
}

static bool write_slots_equal(struct write_slots some, struct write_slots others)
{
    return some.all == others.all && some.data == others.data && some.stored == others.stored;
}

/* True if no further request can add to what find_due has met, unless it is deferred or a member.
 * `all_writes` includes the writes of the whole queue. */
static bool has_met_all(const struct connection *connection, struct write_slots all_writes,
                        struct earlier earlier)
{
    const struct order *order = &connection->order;
    return earlier.holds_members && write_slots_equal(order->writes, all_writes) &&
           (order->last_read == 0 || earlier.oldest_read != UINT64_MAX) &&
           (connection->last_checked == NULL || earlier.has_checked);
}

/* Begins to recompute what is unfinished, and returns the request at which to go on. A deep
 * pipeline has few deferred requests, at its end, and its first requests stand for all others. */
static struct request *skip_to_deferred(struct connection *connection, struct earlier *earlier)
{
    struct order *order = &connection->order;
    const struct write_slots all_writes = order->writes;
    const bool may_skip = order->first_deferred != NULL && order->member_bytes == 0 &&
                          order->first_deferred_sequence >= requests_oldest_sequence(connection);
    struct request *first = may_skip ? order->first_deferred : connection->unfinished;
    memset(order->deferred_slots, 0, SLOT_COUNT / 8);
    order->first_deferred = NULL;
    order->deferred_count = order->member_bytes = 0;
    order->writes = (struct write_slots){0};
    for (const struct request *at = connection->unfinished;
         at != first && !has_met_all(connection, all_writes, *earlier); at = at->next) {
        if (at->state != STATE_COMMITTED) {
            note_unfinished(order, at, earlier);
        }
    }
    return first;
}

/* Walks the queue and recomputes what is unfinished. Returns the deferred requests that may start
 * now, in order, linked by `previous`. */
static struct request *find_due(struct connection *connection)
{
    struct order *order = &connection->order;
    struct request *due = NULL;
    struct request **end = &due;
    /* A request that is done stays first while its messages are published. */
    struct earlier earlier = {.oldest_read = UINT64_MAX,
                              .holds_members = connection->first != connection->unfinished};
    for (struct request *at = skip_to_deferred(connection, &earlier); at != NULL; at = at->next) {
        if (at->deferred && at->wait != WAIT_ORDER) {
            /* It is still having its arguments copied, and is the last. */
            at->deferred = at != connection->unfinished;
        } else if (at->deferred && !still_waits(order, at, earlier)) {
            at->deferred = false;
            *end = at;
            end = &at->previous;
        }
        if (at->deferred) {
            note_deferred(order, at);
        } else if (at == order->removal) {
            order->removal = NULL;
        }
        if (at->state != STATE_COMMITTED) {
            note_unfinished(order, at, &earlier);
        }
    }
    *end = NULL;
    if (order->deferred_count == 0) {
        forget_deferred(connection);
    }
    return due;
}

static void release(struct request *request)
{
    request_renew_deadline(request);
    giving_up_look_before(request);
    if (!request->is_member || request->text.failed || request_is_withdrawn(request)) {
        request_start(request);
        return;
    }
    size_t argc = 0;
    const struct bytes *argv = request_arguments(request, request->worker, &argc);
    request_wake(request, WAIT_ORDER);
    request->worker->node->merge(request, argv, argc);
}

void order_release(struct worker *worker)
{
    while (worker->waits.deferring != NULL) {
        struct connection *connection = worker->waits.deferring;
        leave_list(connection);
        assert(connection->order.deferred_count > 0 &&
               connection->order.buffered.all == SLOTS_NONE);
        struct request *next;
        for (struct request *at = find_due(connection); at != NULL; at = next) {
            next = at->previous;
            release(at);
        }
    }
}

void order_forget(struct connection *connection)
{
    forget_deferred(connection);
    forget_reads(&connection->order);
    overtakers_forget(&connection->overtakers);
}
