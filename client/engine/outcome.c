#include "client/engine/outcome.h"

#include "base/error.h"
#include "client/engine/clock.h"
#include "client/engine/dispatch.h"
#include "client/engine/engine.h"
#include "client/engine/quick_lane.h"
#include "client/engine/subscription.h"
#include "client/engine/transaction.h"
#include "client/rules/hiredis_compat.h"
#include "client/rules/reply_action.h"

#include <assert.h>
#include <stdio.h>

/* Completes the call, with the reply or the error that it has. */
static void finish(struct torc *handle, struct call *call, enum slot_order_fate fate)
{
    slot_order_returned(handle, call, fate);
    call->connection = NULL;
    engine_complete(handle, call);
}

/* Retries the call if there is time left. Otherwise it ends with its last reply or error. */
static void retry_or_finish(struct torc *handle, struct call *call)
{
    uint64_t delay_ms;
    const uint64_t now_ms = clock_now_ms();
    if (call->is_quick && !handle->closing) {
        call->retried = true; /* so it does not ask the same replica again */
        quick_lane_leave(handle, call);
        return;
    }
    if (handle->closing || !retry_next(&call->retry, &handle->budget, call->redirected, now_ms,
                                       call->deadline_ms, &handle->prng, &delay_ms)) {
        finish(handle, call, SLOT_ORDER_NOT_EXECUTED);
        return;
    }
    call->retried = true;
    if (call_is_in_slot_order(call)) {
        if (!slot_order_retry(handle, call, delay_ms)) {
            call_set_error(call, TORC_ENOMEM, NULL, torc_strerror(TORC_ENOMEM));
            finish(handle, call, SLOT_ORDER_NOT_EXECUTED);
        }
        return;
    }
    call->connection = NULL;
    if (delay_ms == 0) {
        dispatch(handle, call);
    } else {
        engine_delay(handle, call, now_ms + delay_ms);
    }
}

static void want_view(struct torc *handle, bool urgent)
{
    refresh_want(&handle->refresh, urgent, clock_now_ms(), &handle->prng);
    engine_schedule(handle, refresh_due(&handle->refresh));
}

/* A node has sent a call in flight away. A blocking command begins its wait again at the next node,
 * so the time that it has waited here must not count against its deadline. */
static void refund_blocked_time(struct call *call)
{
    if (call->has_time_to_block && !call->completed) {
        call->deadline_ms += clock_now_ms() - call->sent_ms;
    }
}

/* Follows MOVED or ASK. */
static void redirect(struct torc *handle, struct call *call, const struct reply_action *answer)
{
    call->redirected = true;
    refund_blocked_time(call);
    if (answer->kind == REPLY_ASK) {
        call->ask_target =
            nodes_get(&handle->nodes, &answer->owner, handle->options.connections_per_node);
        return;
    }
    /* After the key groups change, every call on the affected keys is redirected until the handle
     * has the new view. A call without a slot is redirected if the table lacks its keys. */
    call->misrouted = answer->slot != call->route.slot;
    call->true_slot = answer->slot;
    want_view(handle, call->misrouted);
    /* Without memory the old owner is asked again, and answers MOVED again. */
    if (slot_order_fence(handle, call, answer->slot)) {
        routing_moved(&handle->routing, answer->slot, &answer->owner);
        near_cache_owners_changed(handle);
    }
}

/* True if the call may be sent again although it may have been executed. */
static bool may_repeat(const struct call *call)
{
    return call->route.readonly || call->repeatable ||
           idempotent_write_may_repeat(call, clock_now_ms());
}

/* The node does not take the call's ID: sends it without one, unless that could execute it twice.
 * False: the call has ended. */
static bool drop_id(struct torc *handle, struct call *call, const struct connection *connection)
{
    if (!call->has_id) {
        finish(handle, call, SLOT_ORDER_EXECUTED);
        return false;
    }
    /* ONCEFULL means that the node has looked for the ID and not found it: the write was not
     * executed. A node without TORC.ONCE has not looked. */
    if (call->maybe_executed && strncmp(call->reply->str, "ONCEFULL", 8) != 0) {
        call_set_error(
            call, TORC_ECLOSED, &connection->node->endpoint,
            "the node does not support request IDs; it may or may not have been executed");
        finish(handle, call, SLOT_ORDER_MAYBE_EXECUTED);
        return false;
    }
    idempotent_write_refused(handle, call);
    call->redirected = true; /* retry without a delay */
    return true;
}

/* After CROSSSLOT: the handle's key groups put the keys into one slot, but the node's do not.
 * Retries the call at any node's client port, without a request ID. False if the call was completed
 * instead. */
static bool drop_slot(struct torc *handle, struct call *call, const struct connection *connection)
{
    if (call_slot(call) == REQUEST_NO_SLOT || handle->routing.topology->kind != TOPOLOGY_TORC) {
        finish(handle, call, SLOT_ORDER_EXECUTED);
        return false;
    }
    want_view(handle, true);
    if (call->maybe_executed && call->has_id) {
        call_set_error(call, TORC_ECLOSED, &connection->node->endpoint,
                       "its keys have moved apart; it may or may not have been executed");
        finish(handle, call, SLOT_ORDER_MAYBE_EXECUTED);
        return false;
    }
    call->misrouted = true;
    call->true_slot = REQUEST_NO_SLOT;
    call->redirected = true; /* retry without a delay */
    return true;
}

/* Acts on the reply to a call that is not completed. */
static void handle_reply(struct torc *handle, struct connection *connection, struct call *call,
                         redisReply *reply)
{
    struct reply_action answer;
    if (call->command_count > 0) {
        reply = transaction_final_reply(call, reply);
        if (reply == NULL) {
            finish(handle, call, SLOT_ORDER_MAYBE_EXECUTED);
            return;
        }
    }
    if (call->is_watch && reply->type != REDIS_REPLY_ERROR) {
        connection->watch = call;
    }
    if (call->reply != NULL || call->error != TORC_OK) {
        call_clear_result(call);
    }
    call->reply = reply;
    call->redirected = false;
    if (call->target != NULL || reply->type != REDIS_REPLY_ERROR) {
        retry_budget_succeeded(&handle->budget, call->retried);
        finish(handle, call, SLOT_ORDER_EXECUTED);
        return;
    }
    reply_action_read(&answer, reply, connection->node->endpoint.host);
    switch (answer.kind) {
    case REPLY_RETURN: finish(handle, call, SLOT_ORDER_EXECUTED); return;
    case REPLY_MAYBE_EXECUTED:
        if (!may_repeat(call)) {
            finish(handle, call, SLOT_ORDER_EXECUTED);
            return;
        }
        call->maybe_executed = true;
        want_view(handle, true);
        break;
    case REPLY_RETRY: want_view(handle, true); break;
    case REPLY_ID_REFUSED:
        if (!drop_id(handle, call, connection)) {
            return;
        }
        break;
    case REPLY_CROSS_SLOT:
        if (!drop_slot(handle, call, connection)) {
            return;
        }
        break;
    case REPLY_ASK:
    case REPLY_MOVED:
        if (handle->options.seed_only) {
            finish(handle, call, SLOT_ORDER_NOT_EXECUTED);
            return;
        }
        redirect(handle, call, &answer);
        break;
    }
    retry_or_finish(handle, call);
}

/* Removes the call from its connection. */
static void remove_from_connection(struct connection *connection, struct call_list *list,
                                   struct call *call)
{
    if (connection->sending == call) {
        connection->sending = call->next;
    }
    call_list_remove(list, call);
    call->place = CALL_NOWHERE;
    connection->node->outstanding--;
}

/* Takes over the error with which a node turns a new connection away. It is the reply of the first
 * call, as it would be without a greeting. A quick read can do without this connection. */
static void handle_refused_connection(struct torc *handle, struct connection *connection,
                                      redisReply *refusal)
{
    struct call_list *list =
        connection->in_flight.count > 0 ? &connection->in_flight : &connection->queue;
    struct call *call = list->first;
    connection->executes_no_more = true;
    connection_fail(connection, connection->is_quick ? TORC_OK : TORC_ECLOSED, refusal->str);
    if (call == NULL || call->completed || call->is_quick) {
        torc_reply_free(refusal);
        return;
    }
    remove_from_connection(connection, list, call);
    call_clear_result(call);
    call->reply = refusal;
    finish(handle, call, SLOT_ORDER_NOT_EXECUTED);
}

static void handle_refused_login(struct torc *handle, struct connection *connection,
                                 enum greeting_verdict verdict, const redisReply *reply)
{
    char text[CONNECTION_ERROR_SIZE];
    struct reply_action action;
    if (verdict == GREETING_SELECT_REFUSED) {
        (void)snprintf(text, sizeof(text), "SELECT %u: %.130s", handle->options.database,
                       reply->str);
    } else if (handle->password_doubt == NULL) {
        (void)snprintf(text, sizeof(text), "AUTH: %.140s", reply->str);
    } else {
        (void)snprintf(text, sizeof(text), "AUTH: %.70s (the password in the file %.40s)",
                       reply->str, handle->password_doubt);
    }
    /* A node that is still starting may accept the next connection. */
    reply_action_read(&action, reply, "");
    connection_fail(connection, action.kind == REPLY_RETRY ? TORC_ECONNECT : TORC_EREPLY, text);
}

/* Takes the reply over. */
static void handle_greeting_reply(struct torc *handle, struct connection *connection,
                                  redisReply *reply)
{
    const enum greeting_verdict verdict = greeting_reply(&connection->greeting, reply);
    if (verdict == GREETING_CONNECTION_REFUSED) {
        handle_refused_connection(handle, connection, reply);
        return;
    }
    if (verdict == GREETING_GOES_ON) {
        dispatch_schedule_flush(handle, connection); /* calls may have waited for this reply */
    } else {
        handle_refused_login(handle, connection, verdict, reply);
    }
    torc_reply_free(reply);
}

/* Takes a reply over that is not the call's last one. It may come before all of the call is sent.
 * False: it is the last one. */
static bool take_early_reply(struct call *call, redisReply *reply)
{
    if (call->skip_asking_reply) {
        call->skip_asking_reply = false;
        torc_reply_free(reply);
        return true;
    }
    if (call->reply_count + 1 < call->command_count) {
        transaction_take_queued(call, reply);
        return true;
    }
    return false;
}

/* A reply to a probe shows that the node lives, although calls time out on its other
 * connections. */
static void note_answer(struct torc *handle, struct node *node)
{
    if (TORC_UNLIKELY(node->use == NODE_PROBE)) {
        node = nodes_find(&handle->nodes, &node->endpoint);
        if (node == NULL) {
            return;
        }
    }
    const struct breaker before = node->breaker;
    breaker_succeeded(&node->breaker);
    if (TORC_UNLIKELY(before.state != BREAKER_CLOSED)) {
        log_breaker(handle, node, &before, "");
    }
}

/* When the connection is closed, its unanswered calls count as unsent. */
static void handle_last_line(struct connection *connection)
{
    if (connection->in_flight.first != NULL) {
        refund_blocked_time(connection->in_flight.first); /* a blocked call is the only one */
    }
    connection->executes_no_more = true;
    connection_fail(connection, TORC_ECLOSED, "the node closed the connection in order");
}

/* A call that had timed out has left its connection. */
static void release_late(struct torc *handle, struct call *call, enum slot_order_fate fate)
{
    read_order_completed(handle, call);
    slot_order_returned(handle, call, fate);
    call->connection = NULL;
    call_release_if_done(call);
}

void outcome_reply_received(struct torc *handle, struct connection *connection, redisReply *reply)
{
    struct call *call = connection->in_flight.first;
    if (connection->failed) {
        torc_reply_free(reply); /* its calls are retried or failed when it is closed */
        return;
    }
    if (TORC_UNLIKELY(reply->type == REDIS_REPLY_PUSH)) {
        near_cache_push(handle, connection->node, reply);
        torc_reply_free(reply);
        return;
    }
    if (TORC_UNLIKELY(connection->greeting.replies_due > 0) &&
        greeting_claims(&connection->greeting, reply)) {
        handle_greeting_reply(handle, connection, reply);
        return;
    }
    if (TORC_UNLIKELY(reply->type == REDIS_REPLY_ERROR) &&
        greeting_is_last_line(&connection->greeting, reply)) {
        torc_reply_free(reply);
        handle_last_line(connection);
        return;
    }
    if (call != NULL && take_early_reply(call, reply)) {
        return;
    }
    /* While a thread is writing, sent_bytes may be behind what the kernel has taken. */
    if (call == NULL || (call->stream_end > connection->sent_bytes && !connection->flushing)) {
        torc_reply_free(reply);
        connection_fail(connection, TORC_EPROTOCOL, "a reply without a request");
        return;
    }
    note_answer(handle, connection->node);
    const bool is_rejected = call->is_quick && quick_lane_rejects(call, reply);
    if (!is_rejected) {
        outage_note_reply(handle, connection->node, call, reply, connection->received_ms);
    }
    if (TORC_UNLIKELY(call->subscription != NULL)) {
        call = subscription_reply(handle, call->subscription, reply);
        if (call == NULL) {
            return;
        }
    }
    remove_from_connection(connection, &connection->in_flight, call);
    if (call->completed) {
        torc_reply_free(reply);
        release_late(handle, call, SLOT_ORDER_EXECUTED);
    } else if (is_rejected) {
        torc_reply_free(reply);
        quick_lane_leave(handle, call);
    } else {
        handle_reply(handle, connection, call, reply);
    }
}

static bool is_failure_of_node(int error)
{
    return error == TORC_ECLOSED || error == TORC_ECONNECT || error == TORC_ERESOLVE ||
           error == TORC_ETIMEOUT || error == TORC_OK;
}

/* The call's connection has failed: retries the call if that is safe. */
static void handle_lost_call(struct torc *handle, struct connection *connection, struct call *call,
                             bool unsent)
{
    const int error = connection->error == TORC_OK ? TORC_ECLOSED : connection->error;
    /* A transaction takes effect with its last byte, unless its MULTI was refused. */
    unsent = unsent && !call->multi_refused;
    const bool harmless = unsent || may_repeat(call);
    const bool of_node = is_failure_of_node(connection->error);
    char text[CONNECTION_ERROR_SIZE + 64];
    if (call->completed) {
        release_late(handle, call, unsent ? SLOT_ORDER_NOT_EXECUTED : SLOT_ORDER_MAYBE_EXECUTED);
        return;
    }
    if (call->subscription != NULL) {
        subscription_lost(handle, call->subscription, error, connection->error_text);
    }
    (void)snprintf(text, sizeof(text), "%s%s", connection->error_text,
                   of_node && !harmless ? "; it may or may not have been executed" : "");
    call_set_error(call, error, &connection->node->endpoint, text);
    call->redirected = false;
    call->maybe_executed = call->maybe_executed || !unsent;
    /* A subscription that was open is retried after any error except a refusal. A quick read is
     * always retried, since the ordinary lane may still have a connection. */
    const bool goes_on = of_node || call->is_quick ||
                         (call->subscription != NULL && error != TORC_EREPLY &&
                          subscription_was_open(call->subscription));
    if (goes_on && harmless && call->target == NULL) {
        retry_or_finish(handle, call);
    } else {
        finish(handle, call, unsent ? SLOT_ORDER_NOT_EXECUTED : SLOT_ORDER_MAYBE_EXECUTED);
    }
}

void outcome_connection_failed(struct torc *handle, struct connection *connection)
{
    if (!connection->failed || connection->flushing || connection->receiving) {
        return;
    }
    struct node *node = connection->node;
    const int error = connection->error;
    const uint64_t sent = connection->executes_no_more ? 0 : connection->sent_bytes;
    connection_close(connection);
    if (error == TORC_ETIMEOUT || error == TORC_ECONNECT) {
        connection_leave_hint(handle, connection, true);
    }
    if (node->use == NODE_TRACKED) {
        near_cache_connection_lost(handle, node);
    }
    /* The node is full, or refuses the login. Otherwise each read would connect again. */
    if (connection->is_quick && (connection->executes_no_more || !is_failure_of_node(error))) {
        node->quick_due_ms = clock_now_ms() + QUICK_LANE_PAUSE_MS;
    }
    /* After TORC_ETLS its calls fail at once, but the address may belong to another server now. */
    if (error == TORC_ETLS || (error != TORC_OK && is_failure_of_node(error))) {
        const struct breaker before = node->breaker;
        breaker_failed(&node->breaker, clock_now_ms(), handle->options.breaker_failures,
                       handle->options.breaker_open_ms, &handle->prng);
        log_breaker(handle, node, &before, connection->error_text);
        routing_forget_owner(&handle->routing, &node->endpoint);
        handle->next_any++;
        if (handle->routing.topology != NULL) {
            want_view(handle, true);
        }
    }
    /* Take them off first: a retry may put them on this connection again. */
    struct call_list flights = connection->in_flight;
    struct call_list queue = connection->queue;
    connection->in_flight = (struct call_list){0};
    connection->queue = (struct call_list){0};
    node->outstanding -= flights.count + queue.count;
    for (struct call *call; (call = call_list_take(&flights)) != NULL;) {
        call->place = CALL_NOWHERE;
        handle_lost_call(handle, connection, call, call->stream_end > sent);
    }
    for (struct call *call; (call = call_list_take(&queue)) != NULL;) {
        call->place = CALL_NOWHERE;
        handle_lost_call(handle, connection, call, true);
    }
}

void outcome_no_owner(struct torc *handle, struct call *call)
{
    want_view(handle, true);
    call_set_error(call, TORC_ECONNECT, NULL,
                   call_slot(call) == REQUEST_NO_SLOT ? "no node is up"
                                                      : "no owner of the slot is up");
    call->redirected = false;
    retry_or_finish(handle, call);
}

void outcome_postpone(struct torc *handle, struct call *call)
{
    assert(call->retried);
    call->redirected = false;
    retry_or_finish(handle, call);
}

void outcome_breaker_open(struct torc *handle, struct call *call, const struct node *node)
{
    want_view(handle, true);
    handle->next_any += call_slot(call) == REQUEST_NO_SLOT ? 1 : 0;
    /* The error of the last attempt says more. */
    if (call->error == TORC_OK && call->reply == NULL) {
        call_set_error(call, TORC_EUNAVAILABLE, &node->endpoint,
                       "its circuit breaker is open after repeated failures");
    }
    call->redirected = false;
    if (handle->options.fail_fast || call->optional) {
        finish(handle, call, SLOT_ORDER_NOT_EXECUTED);
    } else {
        retry_or_finish(handle, call);
    }
}

static bool is_silent(const struct torc *handle, const struct connection *connection,
                      uint64_t now_ms)
{
    const unsigned patience_ms = handle->options.attempt_timeout_ms > 0
                                     ? handle->options.attempt_timeout_ms
                                     : handle->options.timeout_ms;
    return now_ms >= connection->received_ms + patience_ms;
}

/* A call that has timed out holds its slot until it is answered, and has no timer any more. So the
 * calls behind it must notice if its connection stays silent. */
static void expire_holder(struct torc *handle, uint16_t slot, uint64_t now_ms)
{
    struct connection *connection = slot_order_find_timed_out(handle, slot);
    if (connection != NULL && is_silent(handle, connection, now_ms)) {
        connection_fail(connection, TORC_ETIMEOUT, "no answer in time");
        outcome_connection_failed(handle, connection);
    }
}

/* True if the call's previous attempt got TRYAGAIN or the like. The pauses between attempts are
 * random, so the deadline may cut the last one off. The refusal is then still the call's reply. */
static bool was_refused(const struct call *call)
{
    struct reply_action action;
    if (call->reply == NULL || call->reply->type != REDIS_REPLY_ERROR) {
        return false;
    }
    reply_action_read(&action, call->reply, "");
    return action.kind == REPLY_RETRY;
}

/* The call is sent and not answered. If nothing at all has arrived for that long, closes the
 * connection: packets may be lost, and a new connection may do better. */
static void expire_in_flight(struct torc *handle, struct call *call, uint64_t now_ms)
{
    struct connection *connection = call->connection;
    if (!call->route.readonly || !was_refused(call)) {
        call_set_error(call, TORC_ETIMEOUT, &connection->node->endpoint,
                       call->route.readonly || call->repeatable
                           ? "no answer in time"
                           : "no answer in time; it may or may not have been executed");
    }
    /* Also close it if the server may still be waiting to serve the call. */
    if (is_silent(handle, connection, now_ms) || connection->node->use == NODE_DEDICATED ||
        connection->node->use == NODE_SUBSCRIBER) {
        connection_fail(connection, TORC_ETIMEOUT, "no answer in time");
    } else {
        handle->has_left_call = true;
    }
    engine_complete(handle, call);
    outcome_connection_failed(handle, connection);
}

static void expire_queued(struct torc *handle, struct call *call)
{
    struct connection *connection = call->connection;
    const bool connecting = connection->state != CONNECTION_OPEN;
    remove_from_connection(connection, &connection->queue, call);
    if (!was_refused(call)) {
        call_set_unsent_timeout(call, &connection->node->endpoint,
                                connecting ? "timed out while connecting"
                                           : "not sent in time; it was not executed");
    }
    finish(handle, call, SLOT_ORDER_NOT_EXECUTED);
}

/* Calls stay queued until the greeting is answered, so no call in flight notices such a silence. */
static void expire_greeting(struct torc *handle, struct connection *connection, uint64_t now_ms)
{
    const struct greeting *greeting = &connection->greeting;
    if (connection->state == CONNECTION_OPEN &&
        (greeting_holds_calls(greeting) || greeting_awaits_last_line(greeting)) &&
        is_silent(handle, connection, now_ms)) {
        connection_fail(connection, TORC_ETIMEOUT, "no answer in time");
        outcome_connection_failed(handle, connection);
    }
}

/* Only this attempt has timed out, not the call. If its connection is silent, closes it; then calls
 * that may be repeated are retried. */
static void expire_attempt(struct torc *handle, struct call *call, uint64_t now_ms)
{
    struct connection *connection = call->connection;
    const uint64_t silent_at_ms = connection->received_ms + handle->options.attempt_timeout_ms;
    if (now_ms < silent_at_ms) {
        call->attempt_deadline_ms = silent_at_ms;
        return;
    }
    call->attempt_deadline_ms = UINT64_MAX;
    connection_fail(connection, TORC_ETIMEOUT, "no answer in time");
    outcome_connection_failed(handle, connection);
}

void outcome_timed_out(struct torc *handle, struct call *call, uint64_t now_ms)
{
    const bool over = now_ms >= call->deadline_ms;
    const uint16_t slot = call->route.slot; /* a completed call may be freed */
    struct connection *connection = call->connection;
    if (!over && call->place != CALL_QUEUED && call->place != CALL_IN_FLIGHT) {
        call->attempt_deadline_ms = UINT64_MAX; /* that attempt has ended already */
        return;
    }
    switch (call->place) {
    case CALL_NOWHERE: assert(false); break;
    case CALL_UNROUTED:
        call_list_remove(&handle->unrouted, call);
        call->place = CALL_NOWHERE;
        discovery_explain(handle, call);
        engine_complete(handle, call);
        break;
    case CALL_QUEUED:
        if (over) {
            expire_queued(handle, call);
        }
        expire_greeting(handle, connection, now_ms);
        break;
    case CALL_IN_FLIGHT:
        if (over) {
            expire_in_flight(handle, call, now_ms);
        } else {
            expire_attempt(handle, call, now_ms);
        }
        break;
    case CALL_DELAYED:
        call_list_remove(&handle->delayed, call);
        call->place = CALL_NOWHERE;
        finish(handle, call, SLOT_ORDER_NOT_EXECUTED);
        break;
    case CALL_BEHIND_MOVE:
        call_list_remove(&handle->group_order.waiting, call);
        call->place = CALL_NOWHERE;
        call_set_unsent_timeout(
            call, NULL,
            "not executed: an earlier command on a key that has moved was not answered yet");
        engine_complete(handle, call);
        break;
    case CALL_BEHIND_READ:
        read_order_remove(handle, call);
        call_set_unsent_timeout(call, NULL,
                                "not executed: an earlier read of its slot was not answered yet");
        engine_complete(handle, call);
        break;
    case CALL_HELD:
        slot_order_remove(handle, call);
        if (call->error == TORC_OK && call->reply == NULL) {
            call_set_unsent_timeout(
                call, NULL, "not executed: an earlier command of its slot was still being retried");
        }
        engine_complete(handle, call);
        expire_holder(handle, slot, now_ms);
        break;
    }
}

void outcome_withdraw(struct torc *handle, struct call *call)
{
    if (call->parts_left > 0) {
        return; /* it ends with its parts: see fan_out.h */
    }
    if (call->place == CALL_IN_FLIGHT && call->connection->node->use == NODE_DEDICATED) {
        connection_fail(call->connection, TORC_OK, "its thread was cancelled");
    }
    call->optional = false;
    call->deadline_ms = 0;
    outcome_timed_out(handle, call, 0); /* at that time, no connection has been silent for long */
}
