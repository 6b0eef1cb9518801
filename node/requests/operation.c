#include "node/requests/operation.h"

#include "base/error.h"
#include "base/list.h"
#include "node/bus/links.h"
#include "node/commands/messages.h"
#include "node/core/listener.h"
#include "node/core/long_hold.h"
#include "node/core/peers.h"
#include "node/core/worker.h"
#include "node/memory/intake.h"
#include "node/os/clock.h"
#include "node/requests/asker.h"
#include "node/requests/blocking.h"
#include "node/requests/connection.h"
#include "node/requests/execute.h"
#include "node/requests/fingerprint.h"
#include "node/requests/long_command.h"
#include "node/requests/operation_finish.h"
#include "node/requests/operation_name.h"
#include "node/requests/operation_pool.h"
#include "node/requests/pause.h"
#include "ring/slot.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

struct operation *operation_create(struct worker *worker, const struct asker *asker)
{
    struct operation *operation = operation_pool_take(worker);
    if (operation != NULL) {
        operation->worker = worker;
        operation->asker = asker;
        operation->origin = worker->activity.origin;
        operation->sequence = ++worker->last_sequence;
        operation->missed_user_changes = worker->missed_user_changes;
        operation->slot = FRAME_NO_SLOT;
        operation->target = PEER_NONE;
        operation->answer.count = 1;
        operation->deadline_ms = clock_coarse_ms() + operation_timeout_ms(worker);
    }
    return operation;
}

void operation_destroy(struct operation *operation)
{
    operation_forget_name(operation);
    blocking_destroy(operation->blocked);
    if (TORC_UNLIKELY(operation->intake.bytes > 0)) {
        intake_end(operation->worker->node, &operation->intake);
    }
    operation_pool_give(operation->worker, operation);
}

/* The operation in the client's queue: the operation itself, or the one that it is a part of. */
static const struct operation *place_of(const struct operation *operation)
{
    return operation->parent == NULL ? operation : operation->parent;
}

/* Notes that the pause holds the operation, or no longer. */
static void set_paused(struct operation *operation, bool paused)
{
    if (TORC_LIKELY(paused == operation->paused)) {
        return;
    }
    struct connection *client = place_of(operation)->connection;
    operation->paused = paused;
    if (client != NULL && paused) {
        pause_holds(operation->worker->node, &client->session);
    } else if (client != NULL) {
        pause_lets_go(operation->worker->node, &client->session);
    }
}

void operation_deliver(struct operation *operation)
{
    set_paused(operation, false);
    operation->done = true;
    if (operation->blocked != NULL) {
        blocking_done(operation);
    }
    operation->asker->deliver(operation);
}

/* ---- finding the node that does it ---- */

/* True if its client waits for nothing before it. */
static bool is_first(const struct operation *operation)
{
    const struct operation *place = place_of(operation);
    return place->connection != NULL && place->connection->first == place;
}

static void hold(struct operation *operation)
{
    struct worker *worker = operation->worker;
    operation->held_next = NULL;
    if (worker->held_last != NULL) {
        worker->held_unsorted =
            worker->held_unsorted || worker->held_last->sequence > operation->sequence;
        worker->held_last->held_next = operation;
    } else {
        worker->held_first = operation;
    }
    worker->held_last = operation;
    if (operation->slot != FRAME_NO_SLOT) {
        worker->held_count[operation->slot]++;
    }
}

/* True if a transaction has the slot, which this node leads. */
static bool is_held(struct slot *slot)
{
    bool held = slot_try_lock(slot);
    if (held) {
        held = slot_leads(slot) && !slot_serves(slot);
        slot_unlock(slot);
    }
    return held;
}

static void fail_unreachable(struct operation *operation)
{
    char error[160];
    if (operation->slot == FRAME_NO_SLOT) {
        snprintf(error, sizeof(error), "CLUSTERDOWN a node that must answer this is not reachable");
    } else if (is_held(&operation->worker->node->slots[operation->slot])) {
        snprintf(error, sizeof(error),
                 "BUSY a script or a transaction still has slot %u; SCRIPT KILL ends a script",
                 operation->slot);
    } else {
        snprintf(error, sizeof(error), "CLUSTERDOWN the owner of slot %u is not reachable",
                 operation->slot);
    }
    operation_fail(operation, error);
}

/* For a write that may have been made. It has an error code of its own, because clients repeat
 * commands that fail with TRYAGAIN or CLUSTERDOWN. */
static void fail_uncertain(struct operation *operation)
{
    operation_fail(operation,
                   "UNCERTAIN the owner of the slot went away or did not answer in time; "
                   "the write may or may not have been made");
}

static void give_up(struct operation *operation)
{
    if (operation->uncertain) {
        fail_uncertain(operation);
    } else {
        fail_unreachable(operation);
    }
}

static void count_sent(const struct operation *operation)
{
    struct worker *worker = operation->worker;
    if (operation->blocked != NULL) {
        /* Do not count it: it may be away for long, and its connection executes nothing
         * meanwhile. */
        operation->blocked->sent = true;
        operation->blocked->again = true;
    } else if (operation->slot != FRAME_NO_SLOT) {
        worker->routes[operation->slot].sent++;
        worker->sent_total++;
    }
}

static void count_returned(const struct operation *operation)
{
    struct worker *worker = operation->worker;
    if (operation->blocked != NULL) {
        operation->blocked->sent = false;
    } else if (operation->slot != FRAME_NO_SLOT) {
        worker->sent_total--;
        if (--worker->routes[operation->slot].sent == 0) {
            worker->routes[operation->slot].recalled = false;
        }
    }
}

/* Holds an operation that must be sent again. It keeps its place in the order in which operations
 * began. */
static void recall(struct operation *operation)
{
    struct worker *worker = operation->worker;
    if (operation->blocked == NULL && operation->slot != FRAME_NO_SLOT) {
        worker->routes[operation->slot].recalled = worker->routes[operation->slot].sent > 0;
    }
    hold(operation);
}

const struct bytes *operation_parse(struct operation *operation, struct worker *worker,
                                    size_t *argc)
{
    const struct buf *request = &operation->request;
    if (!request_parse_whole(buf_head(request), buf_size(request), &worker->replayed)) {
        if (!worker->is_helper) { /* its requests are small, and were parsed before */
            log_error(&worker->node->log, "out of memory for a request's arguments: stopping");
            abort();
        }
        return NULL;
    }
    *argc = worker->replayed.count;
    return worker->replayed.items;
}

/* The session under which it is executed, for which tracked reads are noted. If the asker is gone,
 * it is one that nobody listens to. */
static struct session *session_for(const struct operation *operation)
{
    struct session *session = operation->asker->session(operation);
    return session != NULL ? session : &operation->worker->peer_session;
}

struct read_keys *operation_reads(struct operation *operation)
{
    return operation->tracked && command_hides_reads(operation->command) ? &operation->reads : NULL;
}

static void take_keys_for_reads(struct operation *operation)
{
    size_t argc = 0;
    const struct bytes *argv = operation_parse(operation, operation->worker, &argc);
    const struct command *command = operation->command;
    if ((command->flags & COMMAND_TOGETHER) != 0) {
        argv += 2; /* the command follows the name and the key of the home slot */
        argc -= 2;
        command =
            command_resolve(command_find(operation->worker->node->commands, *argv), argv, argc);
    }
    read_keys_reset(&operation->reads, true);
    read_keys_add_command(&operation->reads, command, argv, argc);
}

/* A tracked read was executed elsewhere than on this worker. */
static void settle_read(struct operation *operation, bool noted)
{
    const struct node *node = operation->worker->node;
    const struct buf *reply = &operation->answer.bytes;
    if (!read_keys_are_known(&operation->reads)) {
        if (!command_hides_reads(operation->command) ||
            node_feature_level(node) < LEVEL_READ_KEYS) {
            take_keys_for_reads(operation);
        } else if (buf_size(reply) > 0 && *buf_head(reply) == '-') {
            return; /* it was refused */
        }
    }
    listeners_read_answered(node, operation, session_for(operation), noted);
}

void operation_finish_untracked(struct operation *operation)
{
    if (operation->asker == &peer_asker) {
        operation->tracked = false; /* so the response says, and the peer tells its client */
    } else if (TORC_UNLIKELY(operation->tracked) && operation->slot != FRAME_NO_SLOT) {
        settle_read(operation, false);
    }
    operation_finish(operation);
}

static struct operation *operation_of(const struct link_request *request)
{
    return (struct operation *)((uintptr_t)request - offsetof(struct operation, link_request));
}

/* Responses mostly come in the order of their requests. */
static void prefetch_next_answered(const struct operation *operation)
{
    const struct link_request *next =
        operation->worker->links->by_peer[operation->target_sent]->first;
    if (next != NULL && next->done == operation->link_request.done) {
        __builtin_prefetch(operation_of(next)->answer.bytes.data, 1);
        __builtin_prefetch(&operation->worker->routes[operation_of(next)->slot % SLOT_COUNT].sent,
                           1);
        operation_prefetch(next->next == NULL ? NULL : operation_of(next->next));
    }
}

/* The peer has executed the operation. */
static inline void take_response(struct operation *operation, const struct frame *frame, int status)
{
    if (TORC_UNLIKELY((operation->command->flags & COMMAND_SCRIPT) != 0) ||
        status == RESPONSE_CROSSED) {
        node_note_script(operation->worker->node, status == RESPONSE_CROSSED);
    }
    frame_take_payload(frame, &operation->answer.bytes);
    operation->reads.complete = false; /* an earlier attempt here does not count */
    if (TORC_UNLIKELY((frame->flags & RESPONSE_WITH_READS) != 0) &&
        read_keys_decode(&operation->answer.bytes, &operation->reads) != TORC_OK) {
        operation_fail(operation, "UNCERTAIN the response of another node is malformed");
        return;
    }
    if (TORC_UNLIKELY(messages_are_attached(&operation->answer.bytes))) {
        messages_detach(&operation->answer.bytes, &operation->answer.messages);
    }
    if (TORC_UNLIKELY(operation->tracked)) {
        settle_read(operation, status == RESPONSE_NOTED);
    }
    operation_finish(operation);
}

static void on_response(struct link_request *request, int result, const struct frame *frame)
{
    struct operation *operation = operation_of(request);
    const bool readonly =
        (operation->command->flags & COMMAND_WRITE) == 0 && !operation->asker->at_most_once;
    if (operation->blocked == NULL) {
        operation->deadline_ms = request->deadline_ms; /* later if the request was large */
    }
    prefetch_next_answered(operation);
    count_returned(operation);
    if (result == TORC_OK && frame->flags == RESPONSE_NOTHING && operation->blocked != NULL) {
        blocking_nothing_came(operation);
        return;
    }
    const int status = result == TORC_OK ? frame->flags & ~RESPONSE_WITH_READS : -1;
    if (status == RESPONSE_DONE || status == RESPONSE_NOTED || status == RESPONSE_CROSSED) {
        take_response(operation, frame, status);
        return;
    }
    if (link_crashed_peer(operation->worker->links->by_peer[operation->target_sent], request)) {
        operation->uncertain = false; /* the asker must see this error, and not try again */
        operation_fail(operation, CRASHED_ERROR);
        return;
    }
    uint64_t now_ms = clock_monotonic_ms();
    bool unknown = result == TORC_ETIMEOUT || result == TORC_ECLOSED ||
                   (result == TORC_OK && frame->flags == RESPONSE_UNCERTAIN);
    operation->uncertain = operation->uncertain || (unknown && !readonly);
    bool may_repeat =
        operation->write_name.id != 0 && now_ms < operation->named_ms + OPERATION_REPEAT_LIMIT_MS;
    if (now_ms >= operation->deadline_ms || (operation->uncertain && !may_repeat)) {
        give_up(operation);
    } else {
        recall(operation);
    }
}

/* A helper executes it, and soon returns it. */
static void let_return(struct operation *operation)
{
    (void)operation;
}

static bool is_null(struct bytes reply)
{
    return reply.size > 1 && (*reply.data == '_' || (*reply.data == '*' && reply.data[1] == '-'));
}

void operation_returned(struct operation *operation, bool executed)
{
    count_returned(operation);
    if (operation->blocked != NULL) {
        operation->blocked->recall = NULL;
        if (executed && is_null(buf_bytes(&operation->answer.bytes))) {
            /* What it had found was gone when the helper came to it. */
            answer_reset(&operation->answer, 0);
            operation->answer.count = 1;
            blocking_nothing_came(operation);
            return;
        }
    }
    operation->deadline_ms = clock_monotonic_ms() + operation_timeout_ms(operation->worker);
    if (!executed) {
        recall(operation);
        return;
    }
    operation_finish_untracked(operation);
}

static void fail_busy(struct operation *operation, const struct script_run *run)
{
    operation_fail(operation, atomic_load(&run->is_function) ? SCRIPT_BUSY("FUNCTION KILL")
                                                             : SCRIPT_BUSY("SCRIPT KILL"));
}

void operation_refused(struct operation *operation)
{
    const struct script_run *runs = operation->worker->node->script_runs;
    const struct script_run *run =
        script_runs_long(runs, HELPERS, SCRIPT_ANYWHERE, clock_monotonic_ms(), 1);
    count_returned(operation);
    fail_busy(operation, run == NULL ? runs : run);
}

static void send_to_peer(struct operation *operation, struct peer *peer)
{
    struct worker *worker = operation->worker;
    struct link *link = peer == NULL ? NULL : links_get(worker->links, peer->index);
    struct buf *before = &worker->frame_head;
    if (TORC_UNLIKELY(command_level(operation->command) > node_feature_level(worker->node))) {
        operation_fail(operation, "ERR this command can be used once all nodes of the cluster run "
                                  "this release");
        return;
    }
    if (operation->blocked != NULL && link != NULL && !link_is_open(link)) {
        /* The peer is told how long the command has waited already. That must be right when it
         * arrives: others may wait there for the same value. */
        hold(operation);
        return;
    }
    operation->link_request.deadline_ms = operation->deadline_ms;
    operation->link_request.done = on_response;
    uint8_t flags = operation->protocol == 3 ? FRAME_FLAG_RESP3 : 0;
    operation_name_write(operation);
    if (operation->write_name.id != 0) {
        write_name_encode(before, &operation->write_name);
        flags |= FRAME_FLAG_NAMED;
    }
    if (operation->blocked != NULL) {
        struct wait_terms terms =
            blocking_terms(operation, clock_monotonic_ms(), &operation->link_request.deadline_ms);
        wait_terms_encode(before, &terms);
        flags |= FRAME_FLAG_WAIT;
    } else if (operation->slot != FRAME_NO_SLOT && worker->routes[operation->slot].sent == 0) {
        flags |= FRAME_FLAG_FIRST;
    }
    if (TORC_UNLIKELY(operation->writer != 0) && node_feature_level(worker->node) >= 1) {
        writer_encode(before, operation->writer);
        flags |= FRAME_FLAG_WRITER;
    }
    if (TORC_UNLIKELY(operation->database != 0)) {
        database_encode(before, operation->database);
        flags |= FRAME_FLAG_DATABASE;
    }
    if (TORC_UNLIKELY(operation->tracked) &&
        ((operation->command->flags & COMMAND_TOGETHER) == 0 ||
         node_feature_level(worker->node) >= LEVEL_READ_KEYS)) {
        flags |= FRAME_FLAG_TRACKED;
        listeners_read_sent(operation, worker->node);
    }
    operation->target_sent = peer == NULL ? PEER_NONE : peer->index;
    if (link == NULL || before->failed ||
        link_send(link, &operation->link_request, operation->slot, flags, buf_bytes(before),
                  buf_bytes(&operation->request)) != TORC_OK) {
        hold(operation);
    } else {
        stat_add(&worker->stats.commands_proxied, 1);
        count_sent(operation);
    }
    buf_reset(before, SIZE_MAX);
}

/* True if the request was sent to a node that no longer leads its slot. */
static bool is_misplaced(void *context, const struct link_request *request)
{
    struct worker *worker = context;
    const struct operation *operation = operation_of(request);
    uint16_t owners[COPIES_MAX];
    const struct view *view = worker->view;
    if (request->done != on_response) {
        return false; /* not an operation: see remote_reads.c */
    }
    if (operation->slot == FRAME_NO_SLOT || view_owners(view, operation->slot, owners) == 0) {
        return false;
    }
    const struct peer *peer = peers_at(worker->node->peers, operation->target_sent);
    return !node_id_equal(&view->nodes[owners[0]].id, &peer->id);
}

void operations_follow_view(struct worker *worker)
{
    if (worker->view == NULL) {
        return;
    }
    links_give_up(worker->links, is_misplaced, worker);
}

/* Executes an operation that was not executed when its request was parsed. */
static enum executed execute_request(struct operation *operation)
{
    struct worker *worker = operation->worker;
    const bool large = request_is_large(buf_size(&operation->request));
    struct execution execution = {.command = operation->command,
                                  .slot = operation->slot,
                                  .database = operation->database,
                                  .session = session_for(operation),
                                  .protocol = operation->protocol,
                                  .write_name =
                                      operation->write_name.id != 0 ? &operation->write_name : NULL,
                                  .answer = &operation->answer,
                                  .writer = operation->writer,
                                  .tracked = operation->tracked,
                                  .reads = operation_reads(operation)};
    if (large && operation->slot != FRAME_NO_SLOT && operation->blocked == NULL) {
        return execute_place_large(worker, &execution); /* even parsing it may take long */
    }
    if (operation->slot == FRAME_NO_SLOT &&
        (operation->command->flags & (COMMAND_LONG | COMMAND_ECHOES)) != 0) {
        return EXECUTE_BY_HELPER;
    }
    execution.argv = operation_parse(operation, worker, &execution.argc);
    if (operation->slot == FRAME_NO_SLOT) {
        return execute_local(worker, &execution);
    }
    execution.hash = key_hash(execution.argv[operation->command->first_key]);
    if (operation->blocked != NULL) {
        return execute_blocking(worker, &execution, &operation->blocked->execution);
    }
    return execute_in_slot(worker, &execution);
}

/* A script that has held the slot for so long that others are no longer to wait; NULL = none.
 * Without a slot: any slot. */
static const struct script_run *waits_for_script(const struct node *node, uint16_t slot,
                                                 uint64_t now_ms)
{
    const bool one = slot != FRAME_NO_SLOT;
    const uint64_t limit_ms =
        atomic_load_explicit(&node->config.busy_reply_threshold_ms, memory_order_relaxed);
    const bool busy = one ? slot_is_busy(&node->slots[slot]) : node_has_busy_slots(node);
    return busy ? script_runs_long(node->script_runs, HELPERS, one ? slot : SLOT_COUNT, now_ms,
                                   limit_ms)
                : NULL;
}

/* True if the operation needs no other node: it was executed, or will be here. */
static bool attempt_here(struct operation *operation)
{
    const struct script_run *run = NULL;
    struct activity *activity = &operation->worker->activity;
    const struct request_origin outer = activity_serve(activity, operation->origin);
    const enum executed executed = execute_request(operation);
    activity_serve(activity, outer);
    switch (executed) {
    case EXECUTED:
        if (operation->blocked != NULL && operation->blocked->waiting) {
            blocking_begin_wait(operation);
        } else {
            operation_finish(operation);
        }
        return true;
    case EXECUTE_OVER_SLOTS:
    case EXECUTE_BY_HELPER:
        operation->crosses = operation->crosses || executed == EXECUTE_OVER_SLOTS;
        if (command_is_node_wide(operation->command)) {
            run = waits_for_script(operation->worker->node, FRAME_NO_SLOT, clock_monotonic_ms());
        }
        if (run != NULL) {
            fail_busy(operation, run);
        } else if (long_command_begin(operation)) {
            count_sent(operation);
            if (operation->blocked != NULL) {
                operation->blocked->recall = let_return;
            }
        } else {
            operation_fail(operation, "ERR out of memory");
        }
        return true;
    case EXECUTE_LATER: hold(operation); return true;
    case EXECUTE_ELSEWHERE: break;
    }
    return false;
}

static void attempt(struct operation *operation)
{
    struct worker *worker = operation->worker;
    const struct view *view = worker_view(worker);
    operation->answer.guarded = false; /* an earlier attempt has left no reply that needs a lease */
    if (TORC_UNLIKELY(operation->crosses) && operation->blocked != NULL) {
        if (!worker->node->coordinate(operation)) {
            operation_fail(operation, "ERR out of memory");
        }
        return;
    }
    if (operation->asker->refuse == NULL && !worker_is_current(worker)) {
        hold(operation); /* nor would it be executed here: the node leads no slot then */
        return;
    }
    if (operation->asker->refuse == NULL &&
        operation->missed_user_changes != atomic_load(&worker->node->missed_user_changes)) {
        give_up(operation); /* outdated users have permitted it */
        return;
    }
    if (operation->slot == FRAME_NO_SLOT && operation->target != PEER_NONE) {
        send_to_peer(operation, peers_at(worker->node->peers, operation->target));
        return;
    }
    if (command_is_node_wide(operation->command) &&
        atomic_load(&worker->node->unserved_slots) > 0) {
        hold(operation);
        return;
    }
    const uint16_t known = worker_known_leader(worker, operation->slot);
    if (known != PEER_NONE && operation->asker->refuse == NULL) {
        send_to_peer(operation, peers_at(worker->node->peers, known));
        return;
    }
    /* Execute nothing here while earlier requests for the slot are in flight to its old leader. */
    if (!worker_is_behind(worker, operation->slot) && attempt_here(operation)) {
        return;
    }
    uint16_t owners[COPIES_MAX];
    if (view == NULL || view_owners(view, operation->slot, owners) == 0) {
        /* The next leader will know whether a write was made; and a wait continues there. */
        if (operation->uncertain || (operation->blocked != NULL && operation->blocked->again)) {
            hold(operation);
        } else {
            fail_unreachable(operation);
        }
        return;
    }
    const struct node_id *owner = &view->nodes[owners[0]].id;
    if (node_id_equal(owner, &worker->node->id)) {
        hold(operation); /* this node is taking the slot over */
        return;
    }
    if (operation->asker->refuse != NULL) {
        operation->asker->refuse(operation);
        return;
    }
    struct peer *leader = peers_get(worker->node->peers, owner);
    worker->routes[operation->slot].leader = leader == NULL ? 0 : (uint16_t)(leader->index + 1);
    worker->knows_leaders = true;
    send_to_peer(operation, leader);
}

void operation_start(struct operation *operation)
{
    struct worker *worker = operation->worker;
    if (TORC_UNLIKELY(operation->request.failed) && operation->gaps == 0) {
        operation_fail(operation, "ERR out of memory");
        return;
    }
    if (operation->gaps > 0 || (operation->blocked != NULL && blocking_ends(operation))) {
        return;
    }
    if (operation->slot != FRAME_NO_SLOT &&
        (worker->routes[operation->slot].recalled ||
         (operations_must_hold(worker, operation->command, operation->slot) &&
          !(is_first(operation) && pause_spares(worker->node, operation->command))))) {
        /* The pause does not count, nor for a read that has to wait behind a write. */
        uint64_t paused = operation->blocked != NULL ? 0 : pause_left_ms(worker->node, true);
        if (paused > 0) {
            operation->deadline_ms = clock_monotonic_ms() + paused + operation_timeout_ms(worker);
        }
        set_paused(operation, paused > 0 && (operation->command->flags & COMMAND_WRITE) != 0);
        hold(operation);
        return;
    }
    set_paused(operation, false);
    if (TORC_UNLIKELY((operation->command->flags & COMMAND_TOGETHER) != 0) &&
        operation->connection != NULL && !is_first(operation)) {
        hold(operation); /* what the client has sent before may be under way to any of its slots */
        return;
    }
    attempt(operation);
}

/* Sorts a list of held operations, linked by held_next, by the order in which they began. */
static struct operation *sort_held(struct operation *list)
{
    if (list == NULL || list->held_next == NULL) {
        return list;
    }
    struct operation *halves[2] = {NULL, NULL};
    for (size_t i = 0; list != NULL; i++) {
        struct operation *next = list->held_next;
        list->held_next = halves[i % 2];
        halves[i % 2] = list;
        list = next;
    }
    halves[0] = sort_held(halves[0]);
    halves[1] = sort_held(halves[1]);
    struct operation *sorted = NULL;
    struct operation **end = &sorted;
    while (halves[0] != NULL || halves[1] != NULL) {
        bool second =
            halves[0] == NULL || (halves[1] != NULL && halves[1]->sequence < halves[0]->sequence);
        *end = halves[second];
        halves[second] = halves[second]->held_next;
        end = &(*end)->held_next;
    }
    return sorted;
}

/* Takes all held operations out of the list, in the order in which they began. */
static struct operation *take_held(struct worker *worker)
{
    struct operation *held =
        worker->held_unsorted ? sort_held(worker->held_first) : worker->held_first;
    worker->held_first = NULL;
    worker->held_last = NULL;
    worker->held_unsorted = false;
    return held;
}

/* Gives up long commands that wait for a helper while scripts do not end. */
static void refuse_waiting_tasks(struct worker *worker, uint64_t now_ms)
{
    const struct node *node = worker->node;
    const uint64_t limit_ms =
        atomic_load_explicit(&node->config.busy_reply_threshold_ms, memory_order_relaxed);
    if (script_runs_long(node->script_runs, HELPERS, SCRIPT_ANYWHERE, now_ms, limit_ms) != NULL) {
        helpers_refuse(worker, now_ms - limit_ms);
    }
}

/* True if a transaction has had the slot for as long as clients wait for scripts. It may be that of
 * a script at another node. */
static bool waits_too_long(const struct operation *operation, uint64_t now_ms)
{
    struct node *node = operation->worker->node;
    const uint64_t limit_ms =
        atomic_load_explicit(&node->config.busy_reply_threshold_ms, memory_order_relaxed);
    return limit_ms > 0 && operation->slot != FRAME_NO_SLOT && operation->blocked == NULL &&
           !operation->uncertain &&
           now_ms + operation_timeout_ms(operation->worker) >= operation->deadline_ms + limit_ms &&
           is_held(&node->slots[operation->slot]);
}

void operations_tick(struct worker *worker, uint64_t now_ms)
{
    refuse_waiting_tasks(worker, now_ms);
    struct operation *held = take_held(worker);
    for (struct operation *at = held; at != NULL; at = at->held_next) {
        if (at->slot != FRAME_NO_SLOT) {
            worker->held_count[at->slot]--;
        }
    }
    while (held != NULL) {
        struct operation *operation = held;
        held = operation->held_next;
        if (operation->slot != FRAME_NO_SLOT && operation->blocked == NULL &&
            (slot_is_busy(&worker->node->slots[operation->slot]) ||
             long_hold_is_marked(&worker->node->slots[operation->slot]))) {
            /* Its time counts from when the long command ends. */
            operation->deadline_ms = now_ms + operation_timeout_ms(worker);
        }
        const struct script_run *run =
            operation->slot == FRAME_NO_SLOT
                ? NULL
                : waits_for_script(worker->node, operation->slot, now_ms);
        if (TORC_UNLIKELY(run != NULL)) {
            fail_busy(operation, run);
        } else if (operation->deadline_ms <= now_ms || waits_too_long(operation, now_ms)) {
            give_up(operation);
        } else {
            /* If it is held again, later ones for the same slot are held behind it. */
            operation_start(operation);
        }
    }
    operations_expire_waiting(worker, now_ms);
}

void operations_abandon(struct worker *worker)
{
    while (worker->held_first != NULL) {
        struct operation *operation = worker->held_first;
        worker->held_first = operation->held_next;
        operation_fail(operation, OPERATION_STOPPING);
    }
    worker->held_last = NULL;
    operations_abandon_waiting(worker);
}
