#include "client/engine/tracking.h"

#include "base/error.h"
#include "client/engine/clock.h"
#include "client/engine/engine.h"
#include "client/engine/outcome.h"
#include "client/rules/hiredis_compat.h"
#include "client/rules/reply.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static const struct bytes channel = BYTES_LITERAL("__redis__:invalidate");

static struct tracking *tracking_of_push(struct subscription *push)
{
    return (struct tracking *)(void *)((char *)push - offsetof(struct tracking, push));
}

void tracking_forget_all(struct tracking *tracking)
{
    atomic_fetch_add_explicit(&tracking->source.generation, 1, memory_order_acq_rel);
}

void tracking_stop(struct torc *handle, struct tracking *tracking, uint64_t delay_ms)
{
    if (tracking->state == TRACKING_OFF) {
        return;
    }
    struct node *data = tracking->data;
    tracking->state = TRACKING_OFF;
    tracking->due_ms = clock_now_ms() + delay_ms;
    tracking->data = NULL;
    tracking->awaiting_pong = false;
    handle->callbacks.long_lived--;
    tracking_forget_all(tracking);
    subscription_cancel(handle, &tracking->push);
    /* Close the connection, or the node would go on tracking. Calls on it are retried. */
    if (data != NULL && data->connections[0]->state != CONNECTION_CLOSED) {
        connection_fail(data->connections[0], TORC_OK, "the node no longer reports changes");
        outcome_connection_failed(handle, data->connections[0]);
    }
}

/* ------------------------------------------------------------------------- reports of changes */

static void invalidate(struct tracking *tracking, const redisReply *keys)
{
    tracking->change_count++;
    if (keys->type != REDIS_REPLY_ARRAY) {
        tracking_forget_all(tracking);
        return;
    }
    for (size_t i = 0; i < keys->elements; i++) {
        const struct near_key key = near_key_of(reply_bytes(keys->element[i]));
        near_table_forget(tracking->table, &key);
    }
}

void tracking_push(struct tracking *tracking, const redisReply *push)
{
    if (push->elements >= 2 &&
        bytes_equal(reply_bytes(push->element[0]), BYTES_LITERAL("invalidate"))) {
        invalidate(tracking, push->element[1]);
    }
}

/* ----------------------------------------------------------------------------------- starting */

static struct call *call_for(struct torc *handle, struct tracking *tracking,
                             const struct bytes *argv, size_t argc, call_on_complete *on_complete)
{
    struct call *call = call_create(argv, argc, 0);
    if (call != NULL) {
        call->route = (struct request_route){.slot = REQUEST_NO_SLOT, .readonly = true};
        call->routed = true;
        call->target = tracking->data;
        call->on_complete = on_complete;
        call->context = tracking;
        call_set_deadline(handle, call, 0);
    }
    return call;
}

/* Sends a command on the data connection. False: it could not be submitted. */
static bool ask(struct torc *handle, struct tracking *tracking, const struct bytes *argv,
                size_t argc, call_on_complete *on_complete)
{
    struct call *call = call_for(handle, tracking, argv, argc, on_complete);
    if (call == NULL) {
        return false;
    }
    const bool submitted = engine_submit(handle, call) == TORC_OK;
    call_release(call);
    return submitted;
}

/* Enters the state, and sends its command on the data connection. */
static void continue_with(struct torc *handle, struct tracking *tracking, enum tracking_state state,
                          const struct bytes *argv, size_t argc, call_on_complete *on_complete)
{
    if (tracking->data == NULL) {
        tracking->data = nodes_get_for(&handle->nodes, &tracking->endpoint, NODE_TRACKED, 1);
    }
    tracking->state = state;
    if (tracking->data == NULL || !ask(handle, tracking, argv, argc, on_complete)) {
        tracking_stop(handle, tracking, NEAR_RETRY_MS);
    }
}

/* The tracking that waits for this answer in that state. NULL: it no longer waits, or the call has
 * failed. */
static struct tracking *answered(struct torc *handle, const struct call *call,
                                 enum tracking_state state)
{
    struct tracking *tracking = call->context;
    if (tracking->state != state || tracking->data != call->target) {
        return NULL;
    }
    if (call->error != TORC_OK) {
        tracking_stop(handle, tracking, NEAR_RETRY_MS);
        return NULL;
    }
    return tracking;
}

/* The answer to CLIENT TRACKING. */
static void tracking_answered(struct torc *handle, struct call *call)
{
    struct tracking *tracking = answered(handle, call, TRACKING_REQUESTED);
    if (tracking == NULL) {
        return;
    }
    if (call->reply->type != REDIS_REPLY_STATUS) {
        tracking_stop(handle, tracking, NEAR_REFUSED_MS);
    } else {
        tracking->state = TRACKING_ON;
        tracking->idle = false;
        tracking->due_ms = clock_now_ms() + handle->options.near_stale_ms / NEAR_PINGS;
        engine_schedule(handle, tracking->due_ms);
    }
}

static void request_tracking(struct torc *handle, struct tracking *tracking)
{
    char id[24] = "";
    if (tracking->redirected) {
        const int64_t number = subscription_connection(&tracking->push)->greeting.client_id;
        if (number == 0) {
            tracking_stop(handle, tracking, NEAR_REFUSED_MS);
            return;
        }
        (void)snprintf(id, sizeof(id), "%" PRId64, number);
    }
    const struct bytes argv[] = {BYTES_LITERAL("CLIENT"), BYTES_LITERAL("TRACKING"),
                                 BYTES_LITERAL("ON"), BYTES_LITERAL("REDIRECT"), bytes_of(id)};
    continue_with(handle, tracking, TRACKING_REQUESTED, argv, tracking->redirected ? 5 : 3,
                  tracking_answered);
}

static void handle_event(struct torc *handle, struct subscription *push,
                         struct subscription_event *event)
{
    struct tracking *tracking = tracking_of_push(push);
    switch (event->kind) {
    case SUBSCRIPTION_OPENED: request_tracking(handle, tracking); break;
    case SUBSCRIPTION_MESSAGE:
        invalidate(tracking, event->reply->element[event->reply->elements - 1]);
        break;
    case SUBSCRIPTION_LOST:
        tracking_forget_all(tracking);
        break; /* SUBSCRIPTION_ENDED follows, because the call had a target */
    case SUBSCRIPTION_ENDED:
        tracking_stop(handle, tracking,
                      event->error == TORC_EREPLY ? NEAR_REFUSED_MS : NEAR_RETRY_MS);
        break;
    }
}

static void subscribe(struct torc *handle, struct tracking *tracking)
{
    const struct bytes argv[] = {BYTES_LITERAL("SUBSCRIBE"), channel};
    struct node *target = nodes_get_for(&handle->nodes, &tracking->endpoint, NODE_SUBSCRIBER,
                                        DEDICATED_CONNECTIONS_MAX);
    tracking->state = TRACKING_SUBSCRIBING;
    tracking->redirected = true;
    if (handle->options.seed_only) {
        /* A load balancer may lead the second connection to another server. */
        tracking_stop(handle, tracking, NEAR_REFUSED_MS);
    } else if (target == NULL || subscription_begin(handle, &tracking->push, argv, 2,
                                                    REQUEST_NO_SLOT, target) != TORC_OK) {
        tracking_stop(handle, tracking, NEAR_RETRY_MS);
    }
}

/* The answer to HELLO. */
static void hello_answered(struct torc *handle, struct call *call)
{
    struct tracking *tracking = answered(handle, call, TRACKING_HELLO);
    if (tracking == NULL) {
        return;
    }
    if (call->reply->type == REDIS_REPLY_MAP) {
        request_tracking(handle, tracking);
    } else {
        subscribe(handle, tracking);
    }
}

void tracking_start(struct torc *handle, struct tracking *tracking)
{
    const struct bytes argv[] = {BYTES_LITERAL("HELLO"), BYTES_LITERAL("3")};
    handle->callbacks.long_lived++;
    tracking->redirected = false;
    if (HIREDIS_HAS_RESP3) {
        continue_with(handle, tracking, TRACKING_HELLO, argv, 2, hello_answered);
    } else {
        subscribe(handle, tracking);
    }
}

/* -------------------------------------------------------------------------------------- pings */

static void set_verified(struct tracking *tracking)
{
    tracking->awaiting_pong = false;
    atomic_store_explicit(&tracking->source.verified_ms, tracking->pinged_ms, memory_order_release);
}

static void push_answered(struct torc *handle, struct call *call)
{
    struct tracking *tracking = call->context;
    (void)handle;
    if (call->error != TORC_OK) {
        tracking->awaiting_pong = false; /* the next ping is sent as usual */
    } else if (tracking->awaiting_pong) {
        set_verified(tracking);
    }
}

static void data_answered(struct torc *handle, struct call *call)
{
    struct tracking *tracking = call->context;
    if (!tracking->awaiting_pong || tracking->data != call->target) {
        return;
    }
    if (call->error == TORC_OK && !tracking->redirected) {
        set_verified(tracking);
    } else if (call->error != TORC_OK ||
               !subscription_ping(handle, &tracking->push, push_answered, tracking)) {
        tracking->awaiting_pong = false;
    }
}

static void ping(struct torc *handle, struct tracking *tracking, uint64_t now_ms)
{
    const struct bytes argv[] = {BYTES_LITERAL("PING")};
    tracking->due_ms = now_ms + handle->options.near_stale_ms / NEAR_PINGS;
    if (tracking->awaiting_pong) {
        return; /* the connection is closed at the deadline of that ping */
    }
    if (!atomic_exchange_explicit(&tracking->source.used, false, memory_order_relaxed)) {
        tracking->idle = true;
        return;
    }
    tracking->awaiting_pong = true;
    tracking->pinged_ms = now_ms;
    if (!ask(handle, tracking, argv, 1, data_answered)) {
        tracking->awaiting_pong = false;
    }
}

void tracking_run(struct torc *handle, struct tracking *tracking, uint64_t now_ms)
{
    if (!tracking->idle && now_ms >= tracking->due_ms) {
        ping(handle, tracking, now_ms);
    }
    if (tracking->state == TRACKING_ON && !tracking->idle) {
        engine_schedule(handle, tracking->due_ms);
    }
}

void tracking_touch(struct torc *handle, struct tracking *tracking, uint64_t now_ms)
{
    if (tracking->idle) {
        tracking->idle = false;
        tracking->due_ms = now_ms + handle->options.near_stale_ms / NEAR_PINGS;
        engine_schedule(handle, tracking->due_ms);
    }
}

struct tracking *tracking_create(const struct endpoint *endpoint, struct near_table *table)
{
    struct tracking *tracking = calloc(1, sizeof(*tracking));
    if (tracking != NULL) {
        tracking->endpoint = *endpoint;
        tracking->table = table;
        tracking->push.handler = handle_event;
    }
    return tracking;
}

void tracking_abandon(struct tracking *tracking)
{
    tracking->state = TRACKING_OFF;
    tracking->due_ms = 0;
    tracking->data = NULL;
    tracking->awaiting_pong = false;
    tracking->push = (struct subscription){.handler = handle_event};
    tracking_forget_all(tracking);
}
