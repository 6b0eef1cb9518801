/*
 * A step returns true if the request has entered another state and goes on. After false it waits,
 * or somebody else has it and may have freed it.
 */
#include "node/requests/advance.h"

#include "base/error.h"
#include "node/bus/links.h"
#include "node/core/long_hold.h"
#include "node/core/peers.h"
#include "node/os/clock.h"
#include "node/requests/admit.h"
#include "node/requests/asker.h"
#include "node/requests/blocking.h"
#include "node/requests/connection.h"
#include "node/requests/execute.h"
#include "node/requests/fingerprint.h"
#include "node/requests/forward.h"
#include "node/requests/long_command.h"
#include "node/requests/pause.h"
#include "node/requests/redirect.h"
#include "ring/slot.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define NO_MEMORY "ERR out of memory"
#define UNANSWERED                                                                                 \
    "UNCERTAIN the owner of the slot went away or did not answer in time; the write may or may "   \
    "not have been made"
#define TRY_AGAIN_SECONDS 0.01

static const char unacknowledged[] = "UNCERTAIN the replicas did not acknowledge in time, or this "
                                     "node lost its lease; a write may or may not be kept";

static void advance(struct operation *operation);
static void on_response(struct link_request *request, int result, const struct frame *frame);
static void on_helper_done(struct operation *operation, enum long_result result);
static void on_timer(struct ev_loop *loop, ev_timer *watcher, int events);

/* The request in the client's queue: this one, or the one that it is a part of. */
static const struct operation *whole_of(const struct operation *operation)
{
    return operation->parent == NULL ? operation : operation->parent;
}

/* True if its client waits for nothing before it. */
static bool is_first(const struct operation *operation)
{
    const struct operation *whole = whole_of(operation);
    return whole->connection != NULL && whole->connection->first == whole;
}

/* Notes that the pause holds the request, or no longer. */
static inline void set_paused(struct operation *operation, bool paused)
{
    if (TORC_LIKELY(paused == operation->paused)) {
        return;
    }
    struct connection *client = whole_of(operation)->connection;
    operation->paused = paused;
    if (client != NULL) {
        (paused ? pause_holds : pause_lets_go)(operation->worker->node, &client->session);
    }
}

/* ---- the ends of steps ---- */

static bool wait_for(struct operation *operation, enum wait_reason reason)
{
    operation_wait(operation, reason);
    return false;
}

/* True for an error which tells the client that nothing was executed. Whoever gave it has perhaps
 * not been able to look for the outcome of an earlier attempt. */
static bool says_unexecuted(struct bytes reply)
{
    static const char *const codes[] = {"-CLUSTERDOWN ", "-TRYAGAIN ", "-BUSY "};
    for (size_t i = 0; i < sizeof(codes) / sizeof(*codes); i++) {
        if (reply.size >= strlen(codes[i]) && memcmp(reply.data, codes[i], strlen(codes[i])) == 0) {
            return true;
        }
    }
    return false;
}

/* It has its reply: `state` is STATE_EXECUTED or STATE_COMMITTED. */
static inline bool replied(struct operation *operation, enum operation_state state)
{
    struct buf *reply = &operation->answer.bytes;
    if (TORC_UNLIKELY(operation->uncertain) && says_unexecuted(buf_bytes(reply))) {
        buf_reset(reply, 0);
        buf_append_text(reply, "-" UNANSWERED "\r\n");
    }
    if (TORC_UNLIKELY(operation->blocked != NULL) && operation->state < STATE_EXECUTED) {
        operation_renew_deadline(operation); /* for the replicas, as for any other request */
        if (operation->connection != NULL) {
            connection_unblock(operation->connection);
        }
    }
    set_paused(operation, false);
    operation_enter(operation, state);
    return true;
}

static bool fail(struct operation *operation, const char *error)
{
    struct answer *answer = &operation->answer;
    buf_reset(&answer->bytes, 0);
    buf_deinit(&answer->messages); /* what has sent them may not have taken effect */
    for (unsigned i = 0; i < answer->count; i++) {
        buf_append_format(&answer->bytes, "-%s\r\n", error);
    }
    worker_count_errors(operation->worker, bytes_of(error), answer->count);
    return replied(operation, STATE_COMMITTED);
}

/* A write may have been made. The error has a code of its own, because clients repeat commands that
 * fail with TRYAGAIN or CLUSTERDOWN. */
static bool fail_uncertain(struct operation *operation, const char *error)
{
    operation->uncertain = true;
    return fail(operation, error);
}

static bool fail_busy(struct operation *operation, const struct script_run *run)
{
    return fail(operation, atomic_load(&run->is_function) ? SCRIPT_BUSY("FUNCTION KILL")
                                                          : SCRIPT_BUSY("SCRIPT KILL"));
}

/* True if a transaction has the slot, which this node leads. */
static bool is_locked(struct slot *slot)
{
    bool locked = slot_try_lock(slot);
    if (locked) {
        locked = slot_leads(slot) && !slot_serves(slot);
        slot_unlock(slot);
    }
    return locked;
}

/* Nobody has answered in time. */
static bool give_up(struct operation *operation)
{
    char error[160];
    if (operation->uncertain) {
        return fail(operation, UNANSWERED);
    }
    if (operation->slot == FRAME_NO_SLOT) {
        return fail(operation, "CLUSTERDOWN a node that must answer this is not reachable");
    }
    if (is_locked(&operation->worker->node->slots[operation->slot])) {
        snprintf(error, sizeof(error),
                 "BUSY a script or a transaction still has slot %u; SCRIPT KILL ends a script",
                 operation->slot);
    } else {
        snprintf(error, sizeof(error), "CLUSTERDOWN the owner of slot %u is not reachable",
                 operation->slot);
    }
    return fail(operation, error);
}

/* Ends the wait of a blocking command without a value. */
static bool end_empty(struct operation *operation)
{
    struct command_stats *stats = &operation->worker->command_stats;
    struct reply_writer writer = {.out = &operation->answer.bytes, .protocol = operation->protocol};
    if (operation->asker->nothing_came != NULL) {
        operation->asker->nothing_came(operation);
        return false;
    }
    command_stats_called(stats, operation->command);
    if (operation->blocked->reason == UNBLOCK_ERROR) {
        reply_error(&writer, "UNBLOCKED client unblocked via CLIENT UNBLOCK");
        worker_count_errors(operation->worker, BYTES_LITERAL("UNBLOCKED "), 1);
        command_stats_failed(stats, operation->command);
    } else {
        reply_null_array(&writer);
    }
    return replied(operation, STATE_EXECUTED);
}

/* ---- STATE_READY: who executes it ---- */

static bool send_to_peer(struct operation *operation, struct peer *peer)
{
    if (TORC_UNLIKELY(command_level(operation->command) >
                      node_feature_level(operation->worker->node))) {
        return fail(operation,
                    "ERR this command can be used once all nodes of the cluster run this release");
    }
    operation->link_request.done = on_response;
    if (!forward_send(operation, peer)) {
        return wait_for(operation, WAIT_LEADER);
    }
    operation_wait(operation, WAIT_PEER);
    return false;
}

/* Hands it to the coordinator of transactions, which also makes it wait in several slots. */
static bool coordinate(struct operation *operation)
{
    operation_wait(operation, WAIT_TRANSACTION);
    if (operation->worker->node->coordinate(operation)) {
        return false;
    }
    operation_wake_any(operation);
    return fail(operation, NO_MEMORY);
}

/* A script that has held the slot for so long that others are no longer to wait; NULL = none.
 * Without a slot: any slot. */
static const struct script_run *find_endless_script(const struct node *node, uint16_t slot,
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

/* This node is to execute it, but not its worker. */
static bool hand_on(struct operation *operation)
{
    if (operation->crosses || (operation->command->flags & COMMAND_TOGETHER) != 0) {
        return coordinate(operation);
    }
    const struct script_run *run =
        command_is_node_wide(operation->command)
            ? find_endless_script(operation->worker->node, FRAME_NO_SLOT, clock_monotonic_ms())
            : NULL;
    if (run != NULL) {
        return fail_busy(operation, run);
    }
    if (operation->blocked != NULL) {
        operation->blocked->again = true;
    }
    return !long_command_begin(operation, on_helper_done) && fail(operation, NO_MEMORY);
}

static enum executed execute(struct operation *operation)
{
    struct worker *worker = operation->worker;
    struct execution execution = operation_execution(operation, operation_session(operation));
    execution.tracked = operation->tracked;
    execution.reads = operation_reads(operation);
    if (operation->slot == FRAME_NO_SLOT) {
        if ((operation->command->flags & (COMMAND_LONG | COMMAND_ECHOES)) != 0) {
            return EXECUTE_BY_HELPER;
        }
        execution.argv = operation_parse(operation, worker, &execution.argc);
        return execute_local(worker, &execution);
    }
    if (request_is_large(buf_size(&operation->request)) && operation->blocked == NULL) {
        return execute_place_large(worker, &execution); /* even parsing it may take long */
    }
    execution.argv = operation_parse(operation, worker, &execution.argc);
    execution.hash = key_hash(execution.argv[operation->command->first_key]);
    return operation->blocked != NULL
               ? execute_blocking(worker, &execution, &operation->blocked->execution)
               : execute_in_slot(worker, &execution);
}

static void start_timer(struct blocked *blocked, double seconds)
{
    struct ev_loop *loop = blocked->operation->worker->loop;
    ev_timer_stop(loop, &blocked->timer);
    ev_now_update(loop); /* the batch may have taken a while */
    ev_timer_init(&blocked->timer, on_timer, seconds, 0);
    blocked->timer.data = blocked;
    ev_timer_start(loop, &blocked->timer);
}

/* It was executed here, found nothing, and stands in the queues of its slot. */
static bool wait_for_value(struct operation *operation)
{
    const uint64_t until_ms = operation->blocked->until_ms;
    if (until_ms != 0) {
        const uint64_t now_ms = clock_monotonic_ms();
        start_timer(operation->blocked, until_ms > now_ms ? (double)(until_ms - now_ms) / 1000 : 0);
    }
    return wait_for(operation, WAIT_VALUE);
}

/* This node does not serve the slot now. */
static bool find_leader(struct operation *operation)
{
    struct worker *worker = operation->worker;
    const struct view *view = worker_view(worker);
    uint16_t owners[COPIES_MAX];
    if (view == NULL || view_owners(view, operation->slot, owners) == 0) {
        /* The next leader will know whether a write was made; and a wait continues there. */
        const bool waits =
            operation->uncertain || (operation->blocked != NULL && operation->blocked->again);
        return waits ? wait_for(operation, WAIT_LEADER) : give_up(operation);
    }
    const struct node_id *owner = &view->nodes[owners[0]].id;
    if (node_id_equal(owner, &worker->node->id)) {
        const enum wait_reason reason = worker_is_behind(worker, operation->slot) ? WAIT_EARLIER
                                        : is_locked(&worker->node->slots[operation->slot])
                                            ? WAIT_SLOT
                                            : WAIT_LEADER;
        return wait_for(operation, reason);
    }
    if (asker_is_peer(operation->asker)) {
        operation->asker->refuse(operation);
        return false;
    }
    struct peer *leader = peers_get(worker->node->peers, owner);
    worker->routes[operation->slot].leader = leader == NULL ? 0 : (uint16_t)(leader->index + 1);
    worker->knows_leaders = true;
    return send_to_peer(operation, leader);
}

static bool try_here(struct operation *operation)
{
    struct activity *activity = &operation->worker->activity;
    const struct request_origin outer = activity_serve(activity, operation->origin);
    const enum executed executed = execute(operation);
    activity_serve(activity, outer);
    switch (executed) {
    case EXECUTED: return replied(operation, STATE_EXECUTED);
    case EXECUTE_BLOCKS: return wait_for_value(operation);
    case EXECUTE_OVER_SLOTS: operation->crosses = true; return hand_on(operation);
    case EXECUTE_BY_HELPER: return hand_on(operation);
    case EXECUTE_LATER: return wait_for(operation, WAIT_SLOT);
    case EXECUTE_ELSEWHERE: break;
    }
    return find_leader(operation);
}

/* It was admitted. */
static bool route(struct operation *operation)
{
    struct worker *worker = operation->worker;
    operation->answer.guarded = false; /* an earlier attempt has left no reply that needs a lease */
    if (TORC_UNLIKELY(operation->crosses) && operation->blocked != NULL) {
        return coordinate(operation);
    }
    if (!asker_is_peer(operation->asker)) {
        if (!worker_is_current(worker)) {
            return wait_for(operation, WAIT_LEADER); /* the node leads no slot then, either */
        }
        if (operation->missed_user_changes != atomic_load(&worker->node->missed_user_changes)) {
            return give_up(operation); /* outdated users have permitted it */
        }
        const uint16_t peer = operation->slot == FRAME_NO_SLOT
                                  ? operation->target
                                  : worker_known_leader(worker, operation->slot);
        if (peer != PEER_NONE) {
            return send_to_peer(operation, peers_at(worker->node->peers, peer));
        }
    }
    if (lacks_slots(worker, operation->command)) {
        return wait_for(operation, WAIT_LEADER);
    }
    /* Execute nothing here while earlier requests for the slot are in flight to its old leader. */
    return worker_is_behind(worker, operation->slot) ? find_leader(operation) : try_here(operation);
}

/* True if it has replied with MOVED to a blocking command on the direct port. */
static bool redirect_blocked(struct operation *operation)
{
    const struct connection *client = operation->connection;
    struct slot *slot = &operation->worker->node->slots[operation->slot];
    if (client == NULL || client->session.access != ACCESS_DIRECT || operation->uncertain ||
        !slot_try_lock(slot)) {
        return false;
    }
    const bool served = slot_serves(slot);
    slot_unlock(slot);
    struct reply_writer writer = {.out = &operation->answer.bytes, .protocol = operation->protocol};
    return !served &&
           redirect_moved(operation->worker, operation->slot, client->session.tls, &writer);
}

static bool hold(struct operation *operation, enum wait_reason reason)
{
    /* The pause does not count, nor for a read that has to wait behind a write. */
    struct worker *worker = operation->worker;
    const uint64_t paused_ms = operation->blocked != NULL ? 0 : pause_left_ms(worker->node, true);
    if (paused_ms > 0) {
        operation->deadline_ms = clock_monotonic_ms() + paused_ms + operation_timeout_ms(worker);
    }
    set_paused(operation, paused_ms > 0 && reason == WAIT_PAUSE);
    return wait_for(operation, reason);
}

static inline bool step_ready(struct operation *operation)
{
    struct worker *worker = operation->worker;
    const struct blocked *blocked = operation->blocked;
    if (TORC_UNLIKELY(operation->gaps > 0 || operation->deferred)) {
        return wait_for(operation, operation->gaps > 0 ? WAIT_ARGUMENTS : WAIT_ORDER);
    }
    if (TORC_UNLIKELY(operation->request.failed)) {
        return fail(operation, NO_MEMORY);
    }
    if (TORC_UNLIKELY(blocked != NULL)) {
        if (!blocked->gone && blocked->reason != UNBLOCK_NONE) {
            return end_empty(operation);
        }
        if (blocked->gone || redirect_blocked(operation)) {
            return replied(operation, STATE_EXECUTED);
        }
    }
    enum wait_reason reason =
        admit(worker, operation->command, operation->slot, is_first(operation));
    if (reason == WAIT_NOTHING && operation->slot != FRAME_NO_SLOT &&
        worker->routes[operation->slot].recalled) {
        reason = WAIT_EARLIER;
    }
    if (TORC_UNLIKELY(reason != WAIT_NOTHING)) {
        return hold(operation, reason);
    }
    set_paused(operation, false);
    return route(operation);
}

/* ---- STATE_EXECUTED: may the reply leave? ---- */

static inline bool commit(struct operation *operation, enum ack_state acks)
{
    assert(acks != ACKS_PENDING);
    if (TORC_UNLIKELY(acks == ACKS_FAILED)) {
        return fail_uncertain(operation, unacknowledged);
    }
    operation_enter(operation, STATE_COMMITTED);
    return true;
}

static inline bool step_executed(struct operation *operation)
{
    if (TORC_UNLIKELY(answer_is_incomplete(&operation->answer))) {
        return fail_uncertain(operation, "UNCERTAIN a node had no memory for the reply; a write "
                                         "may or may not have been made");
    }
    const enum ack_state acks = answer_state(&operation->answer, operation->worker, true);
    if (acks != ACKS_PENDING) {
        return commit(operation, acks);
    }
    operation->heard = ack_set_heard(&operation->answer.acks);
    operation_wait(operation, WAIT_REPLICAS);
    return false;
}

/* ---- the machine ---- */

static void advance(struct operation *operation)
{
    assert(operation->wait == WAIT_NOTHING);
    if (operation->state == STATE_READY && !step_ready(operation)) {
        return;
    }
    if (operation->state == STATE_EXECUTED && !step_executed(operation)) {
        return;
    }
    assert(operation->state == STATE_COMMITTED);
    operation->asker->deliver(operation);
}

/* An event has led to a step, which returned `goes_on`. */
static inline void advance_if(struct operation *operation, bool goes_on)
{
    if (goes_on) {
        advance(operation);
    }
}

void operation_start(struct operation *operation)
{
    operation_wake_any(operation);
    operation_enter(operation, STATE_READY);
    advance(operation);
}

void operation_finish(struct operation *operation)
{
    operation_wake_any(operation);
    advance_if(operation, replied(operation, STATE_EXECUTED));
}

void operation_finish_untracked(struct operation *operation)
{
    if (asker_is_peer(operation->asker)) {
        operation->tracked = false; /* so the response says, and the peer tells its client */
    } else if (TORC_UNLIKELY(operation->tracked) && operation->slot != FRAME_NO_SLOT) {
        forward_settle_read(operation, false);
    }
    operation_finish(operation);
}

void operation_fail(struct operation *operation, const char *error)
{
    operation_wake_any(operation);
    advance_if(operation, fail(operation, error));
}

/* ---- STATE_UNDER_WAY: it comes back ---- */

/* It was not executed, and is tried again in the order in which requests began. */
static bool recall(struct operation *operation)
{
    if (operation->blocked == NULL && operation->slot != FRAME_NO_SLOT) {
        struct slot_route *route = &operation->worker->routes[operation->slot];
        route->recalled = route->sent > 0;
    }
    return wait_for(operation, WAIT_LEADER);
}

/* The slot's leader says that a blocking command has found nothing, and no longer waits there. */
static bool nothing_came(struct operation *operation)
{
    const struct blocked *blocked = operation->blocked;
    operation->uncertain = false;
    operation_forget_name(operation);
    if (blocked->until_ms != 0 && blocked->until_ms <= clock_monotonic_ms() && !blocked->gone) {
        return end_empty(operation);
    }
    operation_enter(operation, STATE_READY);
    return true;
}

/* No reply has come. `unknown`: the peer may have executed it all the same. */
static bool send_again(struct operation *operation, bool unknown)
{
    const bool readonly =
        (operation->command->flags & COMMAND_WRITE) == 0 && !operation->asker->at_most_once;
    const uint64_t now_ms = clock_monotonic_ms();
    operation->uncertain = operation->uncertain || (unknown && !readonly);
    const bool may_repeat =
        operation->write_name.id != 0 && now_ms < operation->named_ms + OPERATION_REPEAT_LIMIT_MS;
    return now_ms >= operation->deadline_ms || (operation->uncertain && !may_repeat)
               ? give_up(operation)
               : recall(operation);
}

static inline bool take_response(struct operation *operation, int result, const struct frame *frame)
{
    const int status = result == TORC_OK ? frame->flags & ~RESPONSE_WITH_READS : -1;
    if (TORC_LIKELY(status == RESPONSE_DONE) || status == RESPONSE_NOTED ||
        status == RESPONSE_CROSSED) {
        return forward_take_reply(operation, frame, status == RESPONSE_NOTED)
                   ? replied(operation, STATE_EXECUTED)
                   : fail(operation, "UNCERTAIN the response of another node is malformed");
    }
    if (status == RESPONSE_NOTHING && operation->blocked != NULL) {
        return nothing_came(operation);
    }
    if (link_crashed_peer(operation->worker->links->by_peer[operation->target_sent],
                          &operation->link_request)) {
        operation->uncertain = false; /* the asker must see this error, and not try again */
        return fail(operation, CRASHED_ERROR);
    }
    return send_again(operation, result == TORC_ETIMEOUT || result == TORC_ECLOSED ||
                                     status == RESPONSE_UNCERTAIN);
}

static void on_response(struct link_request *request, int result, const struct frame *frame)
{
    struct operation *operation = operation_of_link_request(request);
    if (operation->blocked == NULL) {
        operation->deadline_ms = request->deadline_ms; /* later if the request was large */
    }
    operation_wake(operation, WAIT_PEER);
    advance_if(operation, take_response(operation, result, frame));
}

static bool is_null(struct bytes reply)
{
    return reply.size > 1 && (*reply.data == '_' || (*reply.data == '*' && reply.data[1] == '-'));
}

void operation_returned(struct operation *operation, bool executed)
{
    assert(operation->state == STATE_UNDER_WAY);
    operation_wake_any(operation);
    if (operation->blocked != NULL && executed && is_null(buf_bytes(&operation->answer.bytes))) {
        /* What it had found was gone when the helper came to it. */
        answer_reset(&operation->answer, 0);
        operation->answer.count = 1;
        advance_if(operation, nothing_came(operation));
        return;
    }
    if (operation->blocked == NULL) {
        operation_renew_deadline(operation);
    }
    executed ? operation_finish_untracked(operation) : advance_if(operation, recall(operation));
}

static void on_helper_done(struct operation *operation, enum long_result result)
{
    if (result != LONG_REFUSED) {
        operation_returned(operation, result == LONG_EXECUTED);
        return;
    }
    const struct script_run *runs = operation->worker->node->script_runs;
    const struct script_run *run =
        script_runs_long(runs, HELPERS, SCRIPT_ANYWHERE, clock_monotonic_ms(), 1);
    advance_if(operation, fail_busy(operation, run == NULL ? runs : run));
}

/* True if the request was sent to a node that no longer leads its slot. */
static bool is_misplaced(void *context, const struct link_request *request)
{
    struct worker *worker = context;
    const struct operation *operation = operation_of_link_request(request);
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
    if (worker->view != NULL) {
        links_give_up(worker->links, is_misplaced, worker);
    }
}

/* ---- the wait of a blocking command ends ---- */

static void end_wait_for_value(struct operation *operation)
{
    operation->blocked->waiting = false;
    ev_timer_stop(operation->worker->loop, &operation->blocked->timer);
    operation_wake(operation, WAIT_VALUE);
}

/* Takes it out of its queues, and ends it. If it is in none, another worker has served it or taken
 * it out, and will post it. */
static void take_back(struct operation *operation)
{
    struct blocked *blocked = operation->blocked;
    const enum taken_back taken = blocking_take_back(blocked);
    if (taken == TAKE_BACK_LATER) {
        start_timer(blocked, TRY_AGAIN_SECONDS);
    } else if (taken == TAKEN_BACK) {
        end_wait_for_value(operation);
        blocked_forget_call(blocked);
        blocked->gone ? operation_destroy(operation) : advance_if(operation, end_empty(operation));
    }
}

static void on_timer(struct ev_loop *loop, ev_timer *watcher, int events)
{
    (void)loop;
    (void)events;
    take_back(((struct blocked *)watcher->data)->operation);
}

/* Fetches it from where it waits. From anywhere else it comes soon, and then ends in step_ready. */
static void interrupt(struct operation *operation)
{
    if (operation->wait == WAIT_VALUE) {
        take_back(operation);
    } else if (operation->wait == WAIT_PEER) {
        link_cancel(links_get(operation->worker->links, operation->target_sent),
                    &operation->link_request);
    } else if (operation->wait == WAIT_CHILDREN) {
        operation->blocked->recall(operation);
    }
}

void blocking_abandon(struct operation *operation)
{
    operation->blocked->gone = true;
    interrupt(operation);
}

void blocking_end_early(struct operation *operation, enum unblock_reason reason)
{
    if (operation->state < STATE_EXECUTED && operation->blocked->reason == UNBLOCK_NONE) {
        operation->blocked->reason = reason;
        interrupt(operation);
    }
}

void blocking_collect(struct worker *worker)
{
    struct mail *mail = mailbox_take(&worker->posted);
    while (mail != NULL) {
        struct blocked *blocked = (void *)((char *)mail - offsetof(struct blocked, mail));
        struct operation *operation = blocked->operation;
        mail = mail->next;
        assert(operation->worker == worker);
        end_wait_for_value(operation);
        if (blocked->superseded) {
            operation->asker->drop(operation); /* its request id is no longer in use */
        } else if (!blocked->served) {
            blocked_forget_call(blocked);
            operation_start(operation);
        } else {
            answer_deinit(&operation->answer);
            answer_move(&operation->answer, &blocked->answer);
            operation->answer.count = 1;
            operation_finish_untracked(operation);
        }
    }
}

/* ---- acknowledgements come, or not ---- */

void operations_check_acks(struct worker *worker)
{
    struct operation *next;
    for (struct operation *at = worker->waits.unacknowledged; at != NULL; at = next) {
        next = at->wait_next; /* delivering one never removes another from this list */
        const enum ack_state acks = answer_state(&at->answer, worker, true);
        if (acks != ACKS_PENDING) {
            operation_wake(at, WAIT_REPLICAS);
            advance_if(at, commit(at, acks));
        }
    }
}

/* True if its time is over. The time counts from when the replicas were last heard of: what they
 * have to acknowledge may be large. */
static bool is_overdue(struct operation *waiting, uint64_t now_ms)
{
    if (waiting->deadline_ms > now_ms) {
        return false;
    }
    const uint64_t heard = ack_set_heard(&waiting->answer.acks);
    if (waiting->times_out_as_zero || heard == waiting->heard ||
        ack_set_state(&waiting->answer.acks, 0) != ACKS_PENDING) {
        return true;
    }
    waiting->heard = heard;
    waiting->deadline_ms = now_ms + operation_timeout_ms(waiting->worker);
    return false;
}

static void expire_unacknowledged(struct worker *worker, uint64_t now_ms)
{
    struct operation *next;
    for (struct operation *at = worker->waits.unacknowledged; at != NULL; at = next) {
        next = at->wait_next;
        if (!is_overdue(at, now_ms)) {
            continue;
        }
        operation_wake(at, WAIT_REPLICAS);
        if (at->times_out_as_zero) {
            buf_reset(&at->answer.bytes, 0);
            buf_append_text(&at->answer.bytes, ":0\r\n");
        }
        advance_if(at, commit(at, at->times_out_as_zero ? ACKS_DONE : ACKS_FAILED));
    }
}

/* ---- held requests are tried again ---- */

/* Sorts a list that is linked by wait_next alone, by the order in which its requests began. */
static struct operation *sort_by_sequence(struct operation *list)
{
    if (list == NULL || list->wait_next == NULL) {
        return list;
    }
    struct operation *halves[2] = {NULL, NULL};
    for (size_t i = 0; list != NULL; i++) {
        struct operation *next = list->wait_next;
        list->wait_next = halves[i % 2];
        halves[i % 2] = list;
        list = next;
    }
    halves[0] = sort_by_sequence(halves[0]);
    halves[1] = sort_by_sequence(halves[1]);
    struct operation *sorted = NULL;
    struct operation **end = &sorted;
    while (halves[0] != NULL || halves[1] != NULL) {
        bool second =
            halves[0] == NULL || (halves[1] != NULL && halves[1]->sequence < halves[0]->sequence);
        *end = halves[second];
        halves[second] = halves[second]->wait_next;
        end = &(*end)->wait_next;
    }
    return sorted;
}

/* Wakes all held requests. Returns them in the order in which they began, linked by wait_next. */
static struct operation *wake_held(struct wait_lists *waits)
{
    struct operation *all = NULL;
    for (struct operation **end = &all; waits->held != NULL; end = &(*end)->wait_next) {
        *end = waits->held;
        operation_wake_any(*end);
    }
    all = waits->held_unsorted ? sort_by_sequence(all) : all;
    waits->held_unsorted = false;
    return all;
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
           is_locked(&node->slots[operation->slot]);
}

/* Fails a held request if it has waited long enough. */
static bool check_deadline(struct operation *operation, uint64_t now_ms)
{
    const struct node *node = operation->worker->node;
    if (operation->slot != FRAME_NO_SLOT) {
        const struct slot *slot = &node->slots[operation->slot];
        if (operation->blocked == NULL && (slot_is_busy(slot) || long_hold_is_marked(slot))) {
            /* Its time counts from when the long command ends. */
            operation->deadline_ms = now_ms + operation_timeout_ms(operation->worker);
        }
        const struct script_run *run = find_endless_script(node, operation->slot, now_ms);
        if (TORC_UNLIKELY(run != NULL)) {
            return fail_busy(operation, run);
        }
    }
    return operation->deadline_ms <= now_ms || waits_too_long(operation, now_ms)
               ? give_up(operation)
               : true;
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

void operations_tick(struct worker *worker, uint64_t now_ms)
{
    refuse_waiting_tasks(worker, now_ms);
    struct operation *next;
    for (struct operation *at = wake_held(&worker->waits); at != NULL; at = next) {
        next = at->wait_next;
        /* If it is held again, later ones for the same slot are held behind it. */
        advance_if(at, check_deadline(at, now_ms));
    }
    expire_unacknowledged(worker, now_ms);
}

void operations_abandon(struct worker *worker)
{
    /* When a part fails, the whole may begin to wait for replicas. */
    while (worker->waits.held != NULL) {
        operation_fail(worker->waits.held, OPERATION_STOPPING);
    }
    while (worker->waits.unacknowledged != NULL) {
        operation_fail(worker->waits.unacknowledged, unacknowledged);
    }
}
