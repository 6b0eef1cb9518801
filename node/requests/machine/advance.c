/*
 * The state machine of requests. Each step function returns true if the request has entered another
 * state and can go on. After false, the request waits or has been handed off, and may already be
 * freed.
 */
#include "node/requests/machine/advance.h"
#include "node/requests/execute/key_check.h"
#include "node/requests/machine/abandon.h"
#include "node/requests/machine/coverage.h"
#include "node/requests/machine/moving_keys.h"

#include "base/error.h"
#include "node/bus/links.h"
#include "node/config/upgrade_text.h"
#include "node/core/peers.h"
#include "node/core/scripts/script_state.h"
#include "node/core/slots/long_hold.h"
#include "node/flash/flash.h"
#include "node/os/clock.h"
#include "node/requests/execute/execute.h"
#include "node/requests/execute/fingerprint.h"
#include "node/requests/execute/key_uses.h"
#include "node/requests/execute/outcome.h"
#include "node/requests/execute/write_backlog.h"
#include "node/requests/execute/write_checks.h"
#include "node/requests/machine/admit.h"
#include "node/requests/machine/blocking.h"
#include "node/requests/machine/claim_timer.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/forward.h"
#include "node/requests/machine/giving_up.h"
#include "node/requests/machine/long_command.h"
#include "node/requests/machine/named_script.h"
#include "node/requests/machine/overtaking.h"
#include "node/requests/machine/pause.h"
#include "node/requests/machine/redirect.h"
#include "node/requests/machine/requester.h"
#include "node/requests/machine/zone_read.h"
#include "ring/membership/trouble.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define NO_MEMORY "ERR out of memory"
#define UNANSWERED                                                                                 \
    "UNCERTAIN the owner of the slot went away or did not answer in time; the write may or may "   \
    "not have been made"
#define OVERTAKEN                                                                                  \
    "TRYAGAIN the reply to this read was lost, and a later one in the pipeline has passed it"
#define STEP_WAIT_MS 50 /* see call_attempt; less than the shortest --proxy-timeout-ms */
#define TRY_AGAIN_SECONDS 0.01
#define WALKS_PER_SLICE 10 /* see retry_held_for_a_slice */
#define LOADS_MAX 3        /* attempts that read from flash; then a helper reads under the lock */

static const char unacknowledged[] = "UNCERTAIN the replicas did not acknowledge in time, or this "
                                     "node lost its lease; a write may or may not be kept";

static void advance(struct request *request);
static void on_response(struct link_request *request, int result, const struct frame *frame);
static void on_helper_done(struct request *request, enum long_result result);
static void on_timer(struct ev_loop *loop, ev_timer *watcher, int events);

/* The request that is in the client's queue: this one, or its parent. */
static const struct request *whole_of(const struct request *request)
{
    return request->parent == NULL ? request : request->parent;
}

/* True if the client has no earlier request pending. */
static bool is_first(const struct request *request)
{
    const struct request *whole = whole_of(request);
    return whole->connection != NULL && whole->connection->first == whole;
}

/* Records whether CLIENT PAUSE holds the request. */
static inline void set_paused(struct request *request, bool paused)
{
    if (TORC_LIKELY(paused == request->paused)) {
        return;
    }
    struct connection *client = whole_of(request)->connection;
    request->paused = paused;
    if (client != NULL) {
        (paused ? pause_holds : pause_releases)(request->worker->node, &client->session);
    }
}

/* ---- how a step ends ---- */

static bool wait_for(struct request *request, enum wait_reason reason)
{
    request_wait(request, reason);
    return false;
}

/* True if a slot has refused the request because its keys are moving, and it will be retried. */
static bool is_rerouted(struct request *request)
{
    if (!bytes_equal(buf_bytes(&request->answer.bytes),
                     BYTES_LITERAL("-" KEYS_MOVED_ERROR "\r\n"))) {
        return false;
    }
    if (request->reroute == REROUTE_AT_ONCE) {
        moving_keys_ask_next_slot(request);
    } else {
        if (request->uncertain || request->slot == FRAME_NO_SLOT ||
            (request->command->flags & (COMMAND_BATCH | COMMAND_TOGETHER)) == 0) {
            return false;
        }
        request_forget_name(request); /* the slot may have recorded the refusal for that ID */
        request->reroute = REROUTE_DUE;
    }
    answer_reset(&request->answer, 0);
    request->answer.count = 1;
    return true;
}

/* An earlier attempt of this write may have been executed, and only its slot knows. So an error
 * that the retry has met on its way there must not say that nothing was done. `has_failed`: this
 * node has ended the request. A node judges a request's size before it reads the request ID. */
static void doubt_refusal(struct request *request, bool has_failed)
{
    struct buf *reply = &request->answer.bytes;
    if (request->uncertain && reply_says_unexecuted(buf_bytes(reply))) {
        buf_reset(reply, 0);
        buf_append_text(reply, "-" UNANSWERED "\r\n");
        return;
    }
    const bool is_too_large = write_refusal_of(buf_bytes(reply)) == WRITE_NEEDS_TOO_MUCH;
    outcome_doubt_failure(reply, has_failed || is_too_large);
}

/* The request has its reply. `state` is STATE_EXECUTED or STATE_COMMITTED. */
static inline bool replied(struct request *request, enum request_state state)
{
    if (TORC_UNLIKELY(request->reroute != REROUTE_NEVER) && request->state < STATE_EXECUTED &&
        is_rerouted(request)) {
        request_wait(request, request->reroute == REROUTE_DUE ? WAIT_GROUPS : WAIT_PRIMARY);
        requests_retry_slot(request->worker, request->slot); /* not only at the next tick */
        return false;
    }
    if (TORC_UNLIKELY(request->uncertain || request->is_repeated)) {
        doubt_refusal(request, state == STATE_COMMITTED);
    }
    if (TORC_UNLIKELY(request->blocked != NULL) && request->state < STATE_EXECUTED) {
        request_renew_deadline(request); /* for the replicas, as for any other request */
        if (request->connection != NULL) {
            connection_unblock(request->connection);
        }
    }
    set_paused(request, false);
    request_enter(request, state);
    return true;
}

static bool fail(struct request *request, const char *error)
{
    struct answer *answer = &request->answer;
    buf_reset(&answer->bytes, 0);
    buf_deinit(&answer->messages); /* the command that published them may not have taken effect */
    for (unsigned i = 0; i < answer->count; i++) {
        buf_append_format(&answer->bytes, "-%s\r\n", error);
    }
    worker_count_lasting_errors(request->worker, bytes_of(error), answer->count);
    request->errors_counted = false;
    return replied(request, STATE_COMMITTED);
}

/* Fails a write that may have been applied. The error has a code of its own, because clients retry
 * commands that fail with TRYAGAIN or CLUSTERDOWN. */
static bool fail_uncertain(struct request *request, const char *error)
{
    request->uncertain = true;
    return fail(request, error);
}

static bool fail_busy(struct request *request, const struct script_run *run)
{
    return fail(request, atomic_load(&run->is_function) ? SCRIPT_BUSY("FUNCTION KILL")
                                                        : SCRIPT_BUSY("SCRIPT KILL"));
}

/* True if this node leads the slot, and a transaction has locked it. */
static bool is_locked(struct slot *slot)
{
    bool locked = slot_try_lock(slot);
    if (locked) {
        locked = slot_leads(slot) && !slot_serves(slot);
        slot_unlock(slot);
    }
    return locked;
}

static bool is_served(const struct node *node, struct slot *slot)
{
    bool served = node_has_lease(node) && slot_try_lock(slot);
    if (served) {
        served = slot_serves(slot);
        slot_unlock(slot);
    }
    return served;
}

static enum backlog_verdict backlog_of(struct node *node, struct slot *slot)
{
    enum backlog_verdict verdict = BACKLOG_ADMITS;
    if (slot_try_lock(slot)) {
        verdict = slot_leads(slot) ? backlog_judge(node, slot) : BACKLOG_ADMITS;
        slot_unlock(slot);
    }
    return verdict;
}

/* An excluded node may serve nothing for minutes. Clients keep a connection that brings errors, and
 * turn to another node only when it is closed. */
static void send_client_away(const struct request *request)
{
    struct connection *connection = whole_of(request)->connection;
    const struct view *view = request->worker->view;
    const int self = view == NULL ? -1 : view_find(view, &request->worker->node->id);
    if (connection != NULL && self >= 0 && trouble_is_excluded(&view->nodes[self])) {
        session_end(&connection->session);
    }
}

/* True if an earlier request for the slot may still be with a helper or a coordinator here. If the
 * slot has moved, it comes back unexecuted, and must be the first to go to the new primary. */
static bool has_local_work(const struct worker *worker, uint16_t slot)
{
    return worker_is_behind(worker, slot) &&
           (worker->coordinated[slot] > 0 || slot_is_busy(&worker->node->slots[slot]));
}

/* Fails a request that no node has answered in time. */
static bool give_up(struct request *request)
{
    char error[160];
    send_client_away(request);
    if (request->uncertain) {
        return fail(request, UNANSWERED);
    }
    if (out_of_service_is_active(&request->worker->node->out_of_service)) {
        return fail(request, out_of_service_error(&request->worker->node->out_of_service).text);
    }
    if (request->slot == FRAME_NO_SLOT) {
        return fail(request, atomic_load(&request->worker->groups.is_stuck)
                                 ? KEYS_MOVED_ERROR
                                 : "CLUSTERDOWN a node that must answer this is not reachable");
    }
    struct slot *slot = &request->worker->node->slots[request->slot];
    const enum backlog_verdict backlog = backlog_of(request->worker->node, slot);
    const bool is_reachable = backlog == BACKLOG_ADMITS && is_served(request->worker->node, slot);
    if (backlog_write_error(request->worker->node, backlog, request->slot, is_reachable, error,
                            sizeof(error))) {
        return fail(request, error);
    }
    if (is_reachable && request->awaited.slot_plus_one != 0) {
        return fail(request, FLASH_FAILED_ERROR);
    }
    /* A request that has waited behind work at this node has not tried to reach the owner. */
    const bool has_waited_here =
        node_has_lease(request->worker->node) && has_local_work(request->worker, request->slot);
    if (!is_reachable && is_locked(slot)) {
        snprintf(error, sizeof(error),
                 "BUSY a script or a transaction still has slot %u; SCRIPT KILL ends a script",
                 request->slot);
    } else if (is_reachable || has_waited_here) {
        snprintf(error, sizeof(error), "TRYAGAIN slot %u was not ready in time", request->slot);
    } else {
        snprintf(error, sizeof(error), "CLUSTERDOWN the owner of slot %u is not reachable",
                 request->slot);
    }
    return fail(request, error);
}

static bool is_out_of_time(const struct blocking_state *blocked)
{
    return blocked->until_ms != 0 && blocked->until_ms <= clock_monotonic_ms();
}

/* Ends the wait of a blocking command without a value. */
static bool end_empty(struct request *request)
{
    struct command_stats *stats = &request->worker->command_stats;
    struct reply_writer writer = {.out = &request->answer.bytes, .protocol = request->protocol};
    if (requester_is_peer(request->requester)) {
        /* The answer stays empty, since the peer knows whether its client waits on. It needs the
         * lease only to know what became of unacknowledged writes. */
        request->blocked->reason = UNBLOCK_TIMEOUT;
        request->answer.guarded = request->answer.guarded && request->answer.acks.count > 0;
        return replied(request, STATE_EXECUTED);
    }
    command_stats_called(stats, request->command);
    if (request->blocked->reason == UNBLOCK_ERROR) {
        reply_error(&writer, REQUEST_UNBLOCKED);
        worker_count_errors(request->worker, BYTES_LITERAL("UNBLOCKED "), 1);
        command_stats_failed(stats, request->command);
    } else {
        reply_null_array(&writer);
    }
    request->silent = request->silent || request->blocked->reason == UNBLOCK_SILENTLY;
    return replied(request, STATE_EXECUTED);
}

/* Ends a blocking command that is in no queue. Only its slot knows whether an earlier attempt has
 * taken a value, so a retry must not reply that nothing came. */
static bool end_unblocked(struct request *request)
{
    if (request_repeat_epoch(request) == 0) {
        return end_empty(request);
    }
    if (request->blocked->reason != UNBLOCK_SILENTLY) {
        return fail_uncertain(request, UNANSWERED);
    }
    if (request->connection != NULL) { /* its last line would say that nothing was taken */
        request->connection->session.last_line_token = 0;
    }
    return end_empty(request);
}

/* ---- STATE_READY: who executes it ---- */

/* True if it has sent the request to a replica in this zone. */
static bool send_in_zone(struct request *request)
{
    const struct request *whole = whole_of(request);
    const uint16_t replica = request->needs_primary || request->was_recalled
                                 ? PEER_NONE
                                 : zone_read_find_replica(whole, request->command, request->slot);
    if (replica == PEER_NONE) {
        return false;
    }
    struct peer *peer = peers_at(request->worker->node->peers, replica);
    request->is_zone_read = true; /* sending looks at it */
    request->is_zone_read = forward_send(request, peer);
    if (request->is_zone_read) {
        zone_read_begin(whole);
    }
    return request->is_zone_read;
}

static bool send_to_peer(struct request *request, struct peer *peer)
{
    if (TORC_UNLIKELY(
            !level_supports(node_feature_level(request->worker->node), request->command->level))) {
        return fail(request, "ERR this command can be used " ONCE_UPGRADED);
    }
    if (TORC_UNLIKELY((request->command->flags & COMMAND_AT_PRIMARY) != 0)) {
        /* OBJECT IDLETIME must know of the client's reads. */
        key_uses_send(request->worker, clock_monotonic_ms());
    }
    request->link_request.done = on_response;
    if (TORC_UNLIKELY(request->worker->knows_zone_replicas) && send_in_zone(request)) {
        return wait_for(request, WAIT_PEER);
    }
    if (!forward_send(request, peer)) {
        return wait_for(request, WAIT_PRIMARY);
    }
    request_wait(request, WAIT_PEER);
    return false;
}

/* Hands the request to the transaction coordinator, which also handles waits in several slots. */
static bool coordinate(struct request *request)
{
    /* On the direct port, a command on all keys means the keys of the client's node, not of this
     * one. */
    if (TORC_UNLIKELY(request->is_direct) && requester_is_peer(request->requester)) {
        return fail(request, "TRYAGAIN the slot is changing its primary; nothing was executed");
    }
    /* A transaction waits for all replicas, but the pop of a blocking command does not. */
    if (request->blocked != NULL && request->connection != NULL &&
        (request->command->flags & COMMAND_WRITE) != 0) {
        session_writes_note_anywhere(&request->connection->session.writes, request->worker);
    }
    request_wait(request, WAIT_TRANSACTION);
    if (request->worker->node->coordinate(request)) {
        return false;
    }
    request_wake_any(request);
    return fail(request, NO_MEMORY);
}

/* The script that has held the slot beyond busy-reply-threshold; NULL = none. FRAME_NO_SLOT means
 * any slot. */
static const struct script_run *find_endless_script(const struct node *node, uint16_t slot,
                                                    uint64_t now_ms)
{
    const bool one = slot != FRAME_NO_SLOT;
    const uint64_t limit_ms =
        atomic_load_explicit(&node->config.busy_reply_threshold_ms, memory_order_relaxed);
    const bool busy = one ? slot_is_busy(&node->slots[slot]) : node_has_busy_slots(node);
    return busy ? script_runs_long(node->scripts->runs, node->helper_count, one ? slot : SLOT_COUNT,
                                   now_ms, limit_ms)
                : NULL;
}

/* Hands a request that this node executes, but not on the worker, to a coordinator or a helper. */
static bool hand_on(struct request *request)
{
    if (request->crosses || (request->command->flags & COMMAND_TOGETHER) != 0) {
        return coordinate(request);
    }
    const struct script_run *run =
        command_is_node_wide(request->command)
            ? find_endless_script(request->worker->node, FRAME_NO_SLOT, clock_monotonic_ms())
            : NULL;
    if (run != NULL) {
        return fail_busy(request, run);
    }
    if (request->blocked != NULL) {
        request->blocked->again = true;
    }
    return !long_command_begin(request, on_helper_done) && fail(request, NO_MEMORY);
}

static enum executed execute(struct request *request)
{
    struct worker *worker = request->worker;
    struct execution execution = request_execution(request, request_session(request));
    execution.tracked = request->tracked;
    execution.reads = request_reads(request);
    if (request->slot == FRAME_NO_SLOT) {
        if ((request->command->flags & (COMMAND_LONG | COMMAND_ECHOES)) != 0) {
            return EXECUTE_BY_HELPER;
        }
        execution.argv = request_arguments(request, worker, &execution.argc);
        execution.attempt =
            clock_coarse_ms() < request->began_ms + STEP_WAIT_MS ? ATTEMPT_AGAIN : ATTEMPT_LAST;
        worker->transactions.awaited = (struct awaited_release){0};
        const enum executed executed = execute_local(worker, &execution);
        request->awaited = worker->transactions.awaited;
        return executed;
    }
    if (request_is_large(buf_size(&request->text)) && request->blocked == NULL) {
        return execute_place_large(worker, &execution); /* even parsing it may take long */
    }
    execution.argv = request_arguments(request, worker, &execution.argc);
    execution.hash = key_hash(execution.argv[request->command->first_key]);
    return request->blocked != NULL
               ? execute_blocking(worker, &execution, &request->blocked->execution)
               : execute_in_slot(worker, &execution);
}

static void start_timer(struct blocking_state *blocked, double seconds)
{
    struct ev_loop *loop = blocked->request->worker->loop;
    ev_timer_stop(loop, &blocked->timer);
    ev_now_update(loop); /* the batch may have taken a while */
    ev_timer_init(&blocked->timer, on_timer, seconds, 0);
    blocked->timer.data = blocked;
    ev_timer_start(loop, &blocked->timer);
}

/* The blocking command has found no value, and is now in the queues of its slot. */
static bool wait_for_value(struct request *request)
{
    const uint64_t until_ms = request->blocked->until_ms;
    request->blocked->has_looked = true;
    if (until_ms != 0) {
        const uint64_t now_ms = clock_monotonic_ms();
        start_timer(request->blocked, until_ms > now_ms ? (double)(until_ms - now_ms) / 1000 : 0);
    }
    claim_timer_start(request->blocked);
    return wait_for(request, WAIT_VALUE);
}

void requests_learn_route(struct worker *worker, uint16_t slot)
{
    const struct view *view = worker_view(worker);
    uint16_t owners[COPIES_MAX];
    const size_t count = view == NULL ? 0 : view_owners(view, slot, owners);
    const struct node_id *own_id = &worker->node->id;
    if (count == 0 || node_id_equal(&view->nodes[owners[0]].id, own_id) ||
        has_local_work(worker, slot)) {
        return;
    }
    const struct peer *primary = peers_get(worker->node->peers, &view->nodes[owners[0]].id);
    struct slot_route *route = &worker->routes[slot];
    route->primary = primary == NULL ? 0 : (uint16_t)(primary->index + 1);
    route->has_copy = view_list_has(owners, count, view_find(view, own_id));
    worker->knows_primaries = true;
    zone_read_learn_route(worker, slot);
}

/* This node does not serve the slot now: forwards the request to the primary, or holds it. */
static bool find_primary(struct request *request)
{
    struct worker *worker = request->worker;
    const struct view *view = worker_view(worker);
    uint16_t owners[COPIES_MAX];
    const size_t count = view == NULL ? 0 : view_owners(view, request->slot, owners);
    if (count == 0) {
        /* The next primary will know whether a write was applied, and a blocked command can go on
         * waiting there. */
        const bool waits =
            request->uncertain || (request->blocked != NULL && request->blocked->again);
        return waits ? wait_for(request, WAIT_PRIMARY) : give_up(request);
    }
    const struct node_id *owner = &view->nodes[owners[0]].id;
    if (node_id_equal(owner, &worker->node->id)) {
        const enum wait_reason reason = is_behind(request) ? WAIT_EARLIER
                                        : is_locked(&worker->node->slots[request->slot])
                                            ? WAIT_SLOT
                                            : WAIT_PRIMARY;
        return wait_for(request, reason);
    }
    if (requester_is_peer(request->requester)) {
        request->requester->refuse(request);
        return false;
    }
    struct peer *primary = peers_get(worker->node->peers, owner);
    if (TORC_UNLIKELY(has_local_work(worker, request->slot))) {
        /* The route stays unknown, so that each request is checked here. */
        const bool passes = slot_is_busy(&worker->node->slots[request->slot])
                                ? !is_behind(request)
                                : may_pass_others(request);
        return passes ? send_to_peer(request, primary) : wait_for(request, WAIT_EARLIER);
    }
    requests_learn_route(worker, request->slot);
    return send_to_peer(request, primary);
}

static bool try_here(struct request *request)
{
    struct activity *activity = &request->worker->activity;
    const struct request_origin outer = activity_serve(activity, request->origin);
    const struct bytes outer_label = activity->client_label;
    activity->client_label = request_client_label(request);
    const uint64_t loads = flash_loads_begun(request->worker);
    request->awaited = (struct awaited_release){0};
    const enum executed executed = execute(request);
    activity->client_label = outer_label;
    activity_serve(activity, outer);
    if (request->slot != FRAME_NO_SLOT && executed != EXECUTE_LATER &&
        executed != EXECUTE_ELSEWHERE && (request->command->flags & COMMAND_TOGETHER) == 0) {
        slot_end_turn(request->worker->node, &request->worker->node->slots[request->slot]);
    }
    switch (executed) {
    case EXECUTED: return replied(request, STATE_EXECUTED);
    case EXECUTE_BLOCKS: return wait_for_value(request);
    case EXECUTE_OVER_SLOTS: request->crosses = true; return hand_on(request);
    case EXECUTE_BY_HELPER: return hand_on(request);
    case EXECUTE_LATER: return wait_for(request, WAIT_SLOT);
    case EXECUTE_LOADS:
        request->loads = (uint8_t)(request->loads + (flash_loads_begun(request->worker) != loads));
        request->awaited = request->worker->transactions.awaited;
        return request->loads >= LOADS_MAX ? hand_on(request) : wait_for(request, WAIT_FLASH);
    case EXECUTE_BACKLOGGED: return wait_for(request, WAIT_BACKLOG);
    case EXECUTE_ELSEWHERE: break;
    }
    return find_primary(request);
}

/* True if this node's part of a client's command on all keys should wait for a new view, because
 * some slot is not served or the worker's view is outdated. Otherwise gather.c would retry in a
 * busy loop. Inside a transaction (the parent is a child itself) the part does not wait: the
 * transaction restarts. */
static bool needs_another_view(const struct request *request)
{
    const struct request *parent = request->parent;
    const struct view *view = request->worker->view;
    return request->is_node_part && parent->join == NULL && view != NULL &&
           coverage_needs_one_view(parent->command) &&
           (worker_epoch_is_outdated(request->worker, view->epoch) ||
            coverage_is_lacking(parent->command, view));
}

bool request_has_lost_node(const struct request *request)
{
    if (!request->is_node_part || request->target == PEER_NONE) {
        return false;
    }
    const struct worker *worker = request->worker;
    const int index = view_find(worker->view, &peers_at(worker->node->peers, request->target)->id);
    return index < 0 || worker->view->nodes[index].status != NODE_UP;
}

/* True if this node's part of a command on all keys has to wait. */
static bool part_must_wait(struct request *request)
{
    size_t argc = 0;
    const struct bytes *argv = command_is_node_wide(request->command)
                                   ? request_arguments(request, request->worker, &argc)
                                   : NULL;
    return lacks_slots(request->worker, request->command, argv, argc) ||
           needs_another_view(request);
}

/* Executes or forwards a request that has been admitted. */
static bool route(struct request *request)
{
    struct worker *worker = request->worker;
    request->answer.guarded = false; /* an earlier attempt may have set it */
    if (TORC_UNLIKELY(request->crosses) && request->blocked != NULL) {
        return coordinate(request);
    }
    if (!requester_is_peer(request->requester)) {
        if (!worker_is_current(worker) && !request->is_notice) {
            /* Without the cluster's settings it leads no slot. */
            return wait_for(request, WAIT_PRIMARY);
        }
        if (request->missed_user_changes != atomic_load(&worker->node->missed_user_changes)) {
            return give_up(request); /* the ACL check used outdated users */
        }
        if (TORC_UNLIKELY(request->slot == FRAME_NO_SLOT) && request_has_lost_node(request)) {
            return give_up(request);
        }
        const uint16_t peer = request->slot == FRAME_NO_SLOT
                                  ? request->target
                                  : worker_known_primary(worker, request->slot);
        if (peer != PEER_NONE) {
            return send_to_peer(request, peers_at(worker->node->peers, peer));
        }
    } else if (TORC_UNLIKELY(request->requester->follows_refused(request))) {
        request->requester->refuse(request);
        return false;
    }
    if (request->slot == FRAME_NO_SLOT && part_must_wait(request)) {
        return wait_for(request, WAIT_PRIMARY);
    }
    /* Execute nothing here while earlier requests for the slot are in flight to its old primary. */
    return is_behind(request) ? find_primary(request) : try_here(request);
}

/* True if it has replied with MOVED to a blocking command on the direct port. */
static bool redirect_blocked(struct request *request)
{
    const struct connection *client = request->connection;
    if (client == NULL || !request->is_direct || request->uncertain) {
        return false;
    }
    struct reply_writer writer = {.out = &request->answer.bytes, .protocol = request->protocol};
    return redirect_moved(request->worker, request->slot, client->session.tls, &writer);
}

static bool hold(struct request *request, enum wait_reason reason)
{
    /* CLIENT PAUSE extends the deadline, also of a read that waits behind a paused write. */
    struct worker *worker = request->worker;
    const uint64_t paused_ms = request->blocked != NULL ? 0 : pause_left_ms(worker->node, true);
    if (paused_ms > 0) {
        request->deadline_ms = clock_monotonic_ms() + paused_ms + request_timeout_ms(worker);
    }
    set_paused(request, paused_ms > 0 && reason == WAIT_PAUSE);
    return wait_for(request, reason);
}

/* Routes a client's blocking command again if key groups have changed. True if it must wait,
 * because its keys are still moving. A command that may have been executed first asks its old
 * slot. */
static bool follow_groups(struct request *request)
{
    request->blocked->recalled = false;
    if (request->uncertain) {
        return false;
    }
    if (moving_keys_hold_request(request)) {
        request_renew_deadline(request);
        return true;
    }
    if (request->groups != request->worker->groups.now) {
        request->crosses = !moving_keys_route_anew(request) || request->crosses;
    }
    return false;
}

/* A part is left to its parent. */
static bool may_be_dropped(const struct request *request)
{
    return request->parent == NULL && request->join == NULL &&
           command_is_plain_read(request->command);
}

/* True for the transaction that repeats a checked read. Only other checked reads can have passed
 * it, and they are repeated after it: see fanout/checked_read.h. */
static bool is_repetition(const struct request *request)
{
    return request->parent != NULL && request->parent->is_checked &&
           (request->command->flags & COMMAND_TOGETHER) != 0;
}

static inline bool step_ready(struct request *request)
{
    struct worker *worker = request->worker;
    struct blocking_state *blocked = request->blocked;
    if (TORC_UNLIKELY(request->gaps > 0 || request->deferred)) {
        return wait_for(request, request->gaps > 0 ? WAIT_ARGUMENTS : WAIT_ORDER);
    }
    if (TORC_UNLIKELY(request->text.failed)) {
        return fail(request, NO_MEMORY);
    }
    if (TORC_UNLIKELY(blocked != NULL)) {
        if (!blocked->gone && blocked->reason != UNBLOCK_NONE) {
            return end_unblocked(request);
        }
        if (request->connection != NULL && !blocked->gone && follow_groups(request)) {
            return blocked->has_looked && is_out_of_time(blocked) ? end_empty(request)
                                                                  : wait_for(request, WAIT_GROUPS);
        }
        blocked->outdated = blocked->slots != NULL && blocking_has_moved_slot(request);
        if (blocked->gone || blocked->outdated || redirect_blocked(request)) {
            return replied(request, STATE_EXECUTED);
        }
    }
    giving_up_look_before(whole_of(request));
    if (TORC_UNLIKELY(request_is_abandoned(request))) {
        if (request_is_withdrawn(request)) {
            return fail(request, REQUEST_WITHDRAWN);
        }
        if (may_be_dropped(request)) {
            stat_add(&worker->stats.reads_dropped, 1);
            return fail(request, REQUEST_DROPPED);
        }
    }
    enum wait_reason reason = admit(worker, request->command, request->slot, is_first(request));
    if (reason == WAIT_EARLIER && (request->command->flags & COMMAND_WRITE) == 0 &&
        may_pass_others(request)) {
        reason = WAIT_NOTHING;
    }
    if (reason == WAIT_NOTHING && request->slot != FRAME_NO_SLOT &&
        worker->routes[request->slot].recalled) {
        reason = WAIT_EARLIER;
    }
    if (reason == WAIT_NOTHING && zone_read_holds(whole_of(request), request->slot)) {
        request->needs_primary = true; /* or a pipeline's reads of one slot would go one by one */
        reason = WAIT_EARLIER;
    }
    if (TORC_UNLIKELY(reason != WAIT_NOTHING)) {
        return hold(request, reason);
    }
    if (TORC_UNLIKELY(request->was_recalled) && !is_repetition(request) &&
        read_is_overtaken(whole_of(request), request->slot)) {
        return fail(request, OVERTAKEN);
    }
    set_paused(request, false);
    if (request->parent != NULL) {
        request->parent->has_begun_part = true;
    }
    return route(request);
}

/* ---- STATE_EXECUTED: may the reply be sent? ---- */

static inline bool commit(struct request *request, enum ack_state acks)
{
    assert(acks != ACKS_PENDING);
    if (TORC_UNLIKELY(acks == ACKS_FAILED)) {
        return fail_uncertain(request, unacknowledged);
    }
    request_enter(request, STATE_COMMITTED);
    return true;
}

static inline bool step_executed(struct request *request)
{
    if (TORC_UNLIKELY(answer_is_incomplete(&request->answer))) {
        return fail_uncertain(request, REQUEST_REPLY_LOST);
    }
    const enum ack_state acks = answer_state(&request->answer, request->worker, true);
    if (acks != ACKS_PENDING) {
        return commit(request, acks);
    }
    request->heard = ack_set_heard(&request->answer.acks);
    request_wait(request, WAIT_REPLICAS);
    return false;
}

/* ---- the machine ---- */

static void advance(struct request *request)
{
    assert(request->wait == WAIT_NOTHING);
    if (request->state == STATE_READY && !step_ready(request)) {
        return;
    }
    if (request->state == STATE_EXECUTED && !step_executed(request)) {
        return;
    }
    assert(request->state == STATE_COMMITTED);
    request->requester->deliver(request);
}

/* Advances the request if the step that an event has run returned true. */
static inline void advance_if(struct request *request, bool goes_on)
{
    if (goes_on) {
        advance(request);
    }
}

void request_start(struct request *request)
{
    request_wake_any(request);
    request_enter(request, STATE_READY);
    advance(request);
}

void request_finish(struct request *request)
{
    request_wake_any(request);
    advance_if(request, replied(request, STATE_EXECUTED));
}

void request_finish_untracked(struct request *request)
{
    if (requester_is_peer(request->requester)) {
        request->tracked = false; /* the response says so, and the peer tells its client */
    } else if (TORC_UNLIKELY(request->tracked) && request->slot != FRAME_NO_SLOT) {
        forward_settle_read(request, false);
    }
    request_finish(request);
}

void request_fail(struct request *request, const char *error)
{
    request_wake_any(request);
    advance_if(request, fail(request, error));
}

/* ---- STATE_UNDER_WAY: the request comes back ---- */

/* Holds a request that came back without a reply. Held requests are retried in their original
 * order. */
static bool recall(struct request *request)
{
    if (request->blocked == NULL && request->slot != FRAME_NO_SLOT) {
        struct slot_route *route = &request->worker->routes[request->slot];
        route->recalled = route->sent > 0;
        request->was_recalled = true;
    }
    return wait_for(request, WAIT_PRIMARY);
}

/* The slot's primary reports that a blocking command has found no value, and no longer waits
 * there. */
static bool nothing_came(struct request *request)
{
    const struct blocking_state *blocked = request->blocked;
    request->uncertain = false;
    request_forget_name(request);
    if (is_out_of_time(blocked) && !blocked->gone && !blocked->recalled) {
        return end_empty(request);
    }
    request_enter(request, STATE_READY);
    return true;
}

/* Retries or fails a request that got no reply. `unknown`: the peer may have executed it anyway. */
static bool send_again(struct request *request, bool unknown)
{
    const bool readonly =
        (request->command->flags & COMMAND_WRITE) == 0 && !request->requester->at_most_once;
    const uint64_t now_ms = clock_monotonic_ms();
    request->uncertain = request->uncertain || (unknown && !readonly);
    const bool may_repeat =
        request->request_id.id != 0 && now_ms < request->named_ms + REQUEST_REPEAT_LIMIT_MS;
    return now_ms >= request->deadline_ms || (request->uncertain && !may_repeat) ? give_up(request)
                                                                                 : recall(request);
}

/* A primary that waits for acknowledgements extends the deadline of a forwarded write. If a disk
 * hangs, each further attempt would time out there too. */
static bool has_timed_out_twice(const struct request *request)
{
    return request->blocked == NULL &&
           clock_monotonic_ms() >= request->began_ms + 2 * request_timeout_ms(request->worker);
}

void request_end_zone_read(const struct request *whole, uint16_t slot)
{
    /* A request may also be held for a zone read in another slot: see zone_read_holds. */
    if (zone_read_end(whole)) {
        requests_retry_held(whole->worker);
    } else {
        requests_retry_slot(whole->worker, slot);
    }
}

/* Turns a zone read that has no reply into a request for the primary. No later request of its
 * client has passed it, so the slot's other requests need not be recalled. */
static bool ask_primary(struct request *request, bool was_refused)
{
    request->needs_primary = true;
    request_renew_deadline(request);
    if (was_refused) {
        request_enter(request, STATE_READY);
        return true;
    }
    request_wait(request, WAIT_PRIMARY); /* the links may be closing */
    requests_retry_slot(request->worker, request->slot);
    return false;
}

static inline bool take_response(struct request *request, int result, const struct frame *frame)
{
    const int status = result == TORC_OK ? frame->flags & ~RESPONSE_WITH_READS : -1;
    const bool was_zone_read = request->is_zone_read;
    if (TORC_UNLIKELY(was_zone_read)) {
        request->is_zone_read = false;
        request_end_zone_read(whole_of(request), request->slot);
    }
    if (TORC_LIKELY(status == RESPONSE_DONE) || status == RESPONSE_NOTED ||
        status == RESPONSE_CROSSED) {
        overtaking_note_answer(whole_of(request), request->slot);
        return forward_take_reply(request, frame, status == RESPONSE_NOTED)
                   ? replied(request, STATE_EXECUTED)
                   : fail(request, "UNCERTAIN the response of another node is malformed");
    }
    if (status == RESPONSE_NOTHING && request->blocked != NULL) {
        request->blocked->has_looked = request->blocked->has_looked || frame->payload.size > 0;
        return nothing_came(request);
    }
    struct link *link = request->worker->links->by_peer[request->target_sent];
    if (request->blocked != NULL && request->blocked->slots != NULL && link->state == LINK_OPEN) {
        link_cancel(link, &request->link_request); /* or the peer would keep values for it */
    }
    if (link_crashed_peer(link, &request->link_request)) {
        request->uncertain = false; /* the requester must see this error, and not try again */
        return fail(request, CRASHED_ERROR);
    }
    const bool has_text = status == RESPONSE_NO_SCRIPT && named_script_add_text(request);
    if (was_zone_read && has_text) { /* the replica must learn the script, or refuse for ever */
        request_enter(request, STATE_READY);
        return true;
    }
    if (was_zone_read) {
        return ask_primary(request, result == TORC_OK);
    }
    if (status == RESPONSE_UNCERTAIN && has_timed_out_twice(request)) {
        return fail(request, unacknowledged);
    }
    return send_again(request, result == TORC_ETIMEOUT || result == TORC_ECLOSED ||
                                   status == RESPONSE_UNCERTAIN);
}

static void on_response(struct link_request *sent, int result, const struct frame *frame)
{
    struct request *request = request_of_link_request(sent);
    if (request->blocked == NULL) {
        request->deadline_ms = sent->deadline_ms; /* later if the request was large */
    }
    request_wake(request, WAIT_PEER);
    advance_if(request, take_response(request, result, frame));
}

void request_take_response(struct request *request, int result, const struct frame *frame)
{
    request->link_request.done = on_response;
    request_wait(request, WAIT_PEER);
    on_response(&request->link_request, result, frame);
}

static bool is_null(struct bytes reply)
{
    return reply.size > 1 && (*reply.data == '_' || (*reply.data == '*' && reply.data[1] == '-'));
}

void request_returned(struct request *request, bool executed)
{
    assert(request->state == STATE_UNDER_WAY);
    request_wake_any(request);
    if (request->blocked != NULL && executed && is_null(buf_bytes(&request->answer.bytes))) {
        /* The value that the blocking command had seen was gone when the helper ran it. */
        answer_reset(&request->answer, 0);
        request->answer.count = 1;
        advance_if(request, nothing_came(request));
        return;
    }
    if (request->blocked == NULL) {
        request_renew_deadline(request);
    }
    executed ? request_finish_untracked(request) : advance_if(request, recall(request));
}

static void on_helper_done(struct request *request, enum long_result result)
{
    if (result != LONG_REFUSED) {
        request_returned(request, result == LONG_EXECUTED);
        return;
    }
    const struct script_run *runs = request->worker->node->scripts->runs;
    const struct script_run *run = script_runs_long(runs, request->worker->node->helper_count,
                                                    SCRIPT_ANYWHERE, clock_monotonic_ms(), 1);
    advance_if(request, fail_busy(request, run == NULL ? runs : run));
}

/* True if the request was sent to a node that no longer leads its slot, or is no longer up. */
static bool is_misplaced(void *context, const struct link_request *sent)
{
    (void)context;
    const struct request *request = request_of_link_request(sent);
    if (sent->done != on_response) {
        return false; /* a bundle; or a PING: see remote_reads.c */
    }
    if (request->blocked != NULL && request->blocked->slots != NULL) {
        return blocking_has_moved_slot(request);
    }
    return request->slot == FRAME_NO_SLOT ? request_has_lost_node(request)
                                          : forward_is_misplaced(request, request->slot);
}

bool request_sent_is_abandoned(const struct link_request *sent)
{
    const bool has_request = sent->done == on_response || sent->bundled > 0;
    return has_request && request_is_abandoned(request_of_link_request(sent));
}

void requests_follow_view(struct worker *worker)
{
    if (worker->view != NULL) {
        links_give_up(worker->links, is_misplaced, NULL);
    }
}

/* ---- the wait of a blocking command ends ---- */

static void end_wait_for_value(struct request *request)
{
    request->blocked->waiting = false;
    ev_timer_stop(request->worker->loop, &request->blocked->timer);
    claim_timer_stop(request->blocked);
    request_wake(request, WAIT_VALUE);
}

/* Removes a blocking command from its queues, and ends its wait. If another worker has already
 * served or removed it, that worker will post it. */
static void take_back(struct request *request)
{
    struct blocking_state *blocked = request->blocked;
    const enum taken_back taken = blocking_take_back(blocked);
    if (taken == TAKE_BACK_LATER) {
        start_timer(blocked, TRY_AGAIN_SECONDS);
    } else if (taken == TAKEN_BACK) {
        end_wait_for_value(request);
        blocked_forget_call(blocked);
        blocked->gone       ? request_destroy(request)
        : blocked->recalled ? request_start(request)
                            : advance_if(request, end_empty(request));
    }
}

static void on_timer(struct ev_loop *loop, ev_timer *watcher, int events)
{
    (void)loop;
    (void)events;
    take_back(((struct blocking_state *)watcher->data)->request);
}

/* Interrupts the wait of a blocking command. After any other kind of wait it soon reaches
 * step_ready, and ends there. */
static void interrupt(struct request *request)
{
    if (request->wait == WAIT_VALUE) {
        take_back(request);
    } else if (request->wait == WAIT_PEER) {
        link_cancel(links_get(request->worker->links, request->target_sent),
                    &request->link_request);
    } else if (request->wait == WAIT_CHILDREN) {
        request->blocked->recall(request);
    }
}

void blocking_abandon(struct request *request)
{
    request->blocked->gone = true;
    interrupt(request);
}

void blocking_end_early(struct request *request, enum unblock_reason reason)
{
    if (request->state < STATE_EXECUTED && request->blocked->reason == UNBLOCK_NONE) {
        request->blocked->reason = reason;
        interrupt(request);
    }
}

void blocking_recall(struct request *request)
{
    if (request->state < STATE_EXECUTED && !request->blocked->recalled) {
        request->blocked->recalled = true;
        interrupt(request);
    }
}

void blocking_executed_in_slots(struct request *request)
{
    if (!request->blocked->waiting) {
        request_finish(request);
        return;
    }
    (void)wait_for_value(request);
    if (buf_size(&request->answer.bytes) > 0 || request->answer.bytes.failed) {
        request->requester->deliver(request);
    }
}

void blocking_collect(struct worker *worker)
{
    struct mail *mail = mailbox_take(&worker->posted);
    while (mail != NULL) {
        struct blocking_state *blocked =
            (void *)((char *)mail - offsetof(struct blocking_state, mail));
        struct request *request = blocked->request;
        mail = mail->next;
        assert(request->worker == worker);
        if (blocked->slots != NULL) {
            /* Deliver at once: a long command in one of the other slots must not delay the
             * reply. */
            blocked->collected = true;
            blocked->outdated = blocked->served == NULL;
            request->requester->deliver(request);
            continue;
        }
        end_wait_for_value(request);
        if (blocked->superseded) {
            request->requester->drop(request); /* its request id is no longer in use */
        } else if (blocked->served == NULL) {
            blocked_forget_call(blocked);
            request_start(request);
        } else {
            answer_deinit(&request->answer);
            answer_move(&request->answer, &blocked->answer);
            request->answer.count = 1;
            request_finish_untracked(request);
        }
    }
}

/* ---- waiting for the replicas' acknowledgements ---- */

void requests_check_acks(struct worker *worker)
{
    struct request *next;
    for (struct request *at = worker->waits.unacknowledged; at != NULL; at = next) {
        next = at->wait_next; /* delivering one never removes another from this list */
        const enum ack_state acks = answer_state(&at->answer, worker, true);
        if (acks != ACKS_PENDING) {
            request_wake(at, WAIT_REPLICAS);
            advance_if(at, commit(at, acks));
        }
    }
}

/* True if the request has timed out. The timeout restarts whenever the replicas show progress,
 * because they may be receiving something large. */
static bool is_overdue(struct request *waiting, uint64_t now_ms)
{
    if (waiting->deadline_ms > now_ms) {
        return false;
    }
    const uint64_t heard = ack_set_heard(&waiting->answer.acks);
    if (heard == waiting->heard || ack_set_state(&waiting->answer.acks, 0) != ACKS_PENDING) {
        return true;
    }
    waiting->heard = heard;
    waiting->deadline_ms = now_ms + request_timeout_ms(waiting->worker);
    return false;
}

static void expire_unacknowledged(struct worker *worker, uint64_t now_ms)
{
    struct request *next;
    for (struct request *at = worker->waits.unacknowledged; at != NULL; at = next) {
        next = at->wait_next;
        if (!is_overdue(at, now_ms)) {
            continue;
        }
        request_wake(at, WAIT_REPLICAS);
        advance_if(at, commit(at, ACKS_FAILED));
    }
}

/* ---- held requests are tried again ---- */

/* Sorts a list that is linked by wait_next alone, by the order in which its requests began. */
static struct request *sort_by_sequence(struct request *list)
{
    if (list == NULL || list->wait_next == NULL) {
        return list;
    }
    struct request *halves[2] = {NULL, NULL};
    for (size_t i = 0; list != NULL; i++) {
        struct request *next = list->wait_next;
        list->wait_next = halves[i % 2];
        halves[i % 2] = list;
        list = next;
    }
    halves[0] = sort_by_sequence(halves[0]);
    halves[1] = sort_by_sequence(halves[1]);
    struct request *sorted = NULL;
    struct request **end = &sorted;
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
static struct request *wake_held(struct wait_lists *waits)
{
    struct request *all = NULL;
    for (struct request **end = &all; waits->held != NULL; end = &(*end)->wait_next) {
        *end = waits->held;
        request_wake_any(*end);
    }
    all = waits->held_unsorted ? sort_by_sequence(all) : all;
    waits->held_unsorted = false;
    return all;
}

/* True if the request has waited for busy-reply-threshold, and a transaction still has its slot.
 * That transaction may be a script that runs on another node. */
static bool waits_too_long(const struct request *request, uint64_t now_ms)
{
    struct node *node = request->worker->node;
    const uint64_t limit_ms =
        atomic_load_explicit(&node->config.busy_reply_threshold_ms, memory_order_relaxed);
    return limit_ms > 0 && request->slot != FRAME_NO_SLOT && request->blocked == NULL &&
           !request->uncertain &&
           now_ms + request_timeout_ms(request->worker) >= request->deadline_ms + limit_ms &&
           is_locked(&node->slots[request->slot]);
}

/* Retries a request that has met a frozen key, once the move is over. While the old copies are
 * being deleted, only a command on all keys is refused. */
static bool reroute_after_move(struct request *request)
{
    const bool needs_all = key_groups_step(request->groups) == GROUPS_CLEAN;
    if (moving_keys_hold_lasts(request->worker, needs_all ? HOLD_ALL_KEYS : HOLD_MOVING_KEYS)) {
        request_renew_deadline(request);
        return wait_for(request, WAIT_GROUPS);
    }
    if (clock_monotonic_ms() >= request->deadline_ms) {
        request->reroute = REROUTE_NEVER;
        return fail(request, KEYS_MOVED_ERROR);
    }
    if (!moving_keys_route_anew(request)) {
        moving_keys_make_transaction(request);
    }
    request->reroute = REROUTE_AFTER_MOVE;
    request->crosses = false; /* set again if the script still uses several slots */
    return true;
}

/* A search index that lags admits writes in batches, so the last of a long pipeline waits for many
 * batches. Its timeout starts anew with each. */
static void renew_behind_index(struct request *request)
{
    struct node *node = request->worker->node;
    struct slot *slot = &node->slots[request->slot];
    const struct index_backlog *backlog = node_index_backlog(node);
    const uint64_t admitted_ms = backlog == NULL ? 0 : atomic_load(&backlog->admitted_ms);
    const uint64_t deadline_ms = admitted_ms + request_timeout_ms(request->worker);
    const bool waits_for_flash = request->awaited.slot_plus_one != 0;
    if (admitted_ms != 0 && deadline_ms > request->deadline_ms && !waits_for_flash &&
        backlog_of(node, slot) == BACKLOG_ADMITS && is_served(node, slot)) {
        request->deadline_ms = deadline_ms;
    }
}

/* Fails a held request if it has waited long enough. */
static bool check_deadline(struct request *request, uint64_t now_ms)
{
    const struct node *node = request->worker->node;
    if (request->slot != FRAME_NO_SLOT) {
        const struct slot *slot = &node->slots[request->slot];
        if (request->blocked == NULL &&
            (slot_is_busy(slot) || slot_makes_progress(slot) || forward_waits_in_line(request))) {
            /* The timeout starts only when the long command ends, or when the transactions or the
             * peer stall. */
            request->deadline_ms = now_ms + request_timeout_ms(request->worker);
        }
        if (request->blocked == NULL) {
            renew_behind_index(request);
        }
        const struct script_run *run = find_endless_script(node, request->slot, now_ms);
        if (TORC_UNLIKELY(run != NULL)) {
            return fail_busy(request, run);
        }
    }
    return request->deadline_ms <= now_ms || waits_too_long(request, now_ms) ? give_up(request)
                                                                             : true;
}

/* Fails the long commands that wait for a helper, if a script has exceeded busy-reply-threshold. */
static void refuse_waiting_tasks(struct worker *worker, uint64_t now_ms)
{
    const struct node *node = worker->node;
    const uint64_t limit_ms =
        atomic_load_explicit(&node->config.busy_reply_threshold_ms, memory_order_relaxed);
    if (script_runs_long(node->scripts->runs, node->helper_count, SCRIPT_ANYWHERE, now_ms,
                         limit_ms) != NULL) {
        helpers_refuse(worker, now_ms - limit_ms);
    }
}

static const struct request *last_held(const struct worker *worker)
{
    return worker->waits.held == NULL ? NULL : worker->waits.held->wait_previous;
}

/* Many costly requests may have gathered behind one slot. Those that do not fit the slice stay held
 * until the next round, so that other clients get their turn. The slice ends only after a request
 * that has gone on, so each round makes progress. Each round walks the whole list, so the slice
 * grows with it. */
static void retry_held_for_a_slice(struct worker *worker, uint64_t now_ms)
{
    const uint64_t began_us = clock_monotonic_us();
    struct request *next = wake_held(&worker->waits);
    const uint64_t walk_us = clock_monotonic_us() - began_us;
    const uint64_t end_us = began_us + OVERLOAD_SLICE_US + WALKS_PER_SLICE * walk_us;
    bool is_over = false;
    for (struct request *at = next; at != NULL; at = next) {
        next = at->wait_next;
        const struct request *last = last_held(worker);
        if (release_is_pending(worker->node, at->awaited) && now_ms < at->began_ms + STEP_WAIT_MS) {
            request_wait(at, at->slot == FRAME_NO_SLOT ? WAIT_SLOT : WAIT_FLASH);
        } else if (at->reroute == REROUTE_DUE) {
            advance_if(at, reroute_after_move(at));
        } else if (is_over && at->slot != FRAME_NO_SLOT && at->blocked == NULL) {
            request_renew_deadline(at); /* the worker is making progress towards it */
            request_wait(at, WAIT_EARLIER);
            requests_retry_held(worker);
        } else {
            /* If this request is held again, later ones for the same slot are held behind it. */
            const bool goes_on = check_deadline(at, now_ms);
            const bool is_in_time = goes_on && at->state == STATE_READY;
            advance_if(at, goes_on);
            is_over = is_over ||
                      (is_in_time && last_held(worker) == last && clock_monotonic_us() >= end_us);
        }
    }
}

void requests_tick(struct worker *worker, uint64_t now_ms)
{
    refuse_waiting_tasks(worker, now_ms);
    worker->looks++;
    if (worker->waits.held != NULL) {
        retry_held_for_a_slice(worker, now_ms);
    }
    expire_unacknowledged(worker, now_ms);
}

void requests_abandon(struct worker *worker)
{
    /* In this order: when a part fails, its parent may begin to wait for replicas. */
    while (worker->waits.held != NULL) {
        request_fail(worker->waits.held, REQUEST_STOPPING);
    }
    while (worker->waits.unacknowledged != NULL) {
        request_fail(worker->waits.unacknowledged, unacknowledged);
    }
}
