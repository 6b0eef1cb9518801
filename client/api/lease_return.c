#include "client/api/lease_return.h"

#include "base/error.h"
#include "client/engine/clock.h"
#include "client/engine/engine.h"

#include <assert.h>
#include <stdlib.h>

static const char return_script[] =
    "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0";

/* Under the handle's lock. Its current call owns it. */
struct lease_return {
    uint64_t until_ms; /* when it gives up on a silent node */
    unsigned pause_ms; /* before the next look for a late lease */
    bool was_granted;  /* so it cannot come late */
    bool delays_close; /* torc_close waits for the current call: no node has answered yet */
};

static void completed(struct torc *handle, struct call *call);

/* Takes over the call, which is NULL without memory, and the state. */
static void submit(struct torc *handle, struct lease_return *state, struct call *call,
                   unsigned delay_ms)
{
    if (call == NULL) {
        free(state);
        return;
    }
    call->repeatable = true;
    call->long_lived = true;
    call->ignores_breaker = true;
    call->on_complete = completed;
    call->context = state;
    call->due_ms = delay_ms > 0 ? clock_now_ms() + delay_ms : 0;
    call_set_deadline(handle, call, 0);
    call->deadline_ms += delay_ms;
    handle->awaited_by_close.remaining += state->delays_close;
    const int result = engine_submit(handle, call);
    assert(result == TORC_OK); /* as long-lived calls are always taken */
    call_release(call);
}

/* The pause before the next attempt; 0: there is none. */
static unsigned choose_pause(struct lease_return *state, const struct call *call)
{
    if (call->reply == NULL || call->reply->type != REDIS_REPLY_INTEGER) {
        if (call->error == TORC_EIO || clock_now_ms() >= state->until_ms) {
            return 0;
        }
        return call->error == TORC_ETIMEOUT ? RETRY_DELAY_MS_MIN : RETRY_DELAY_MS_MAX;
    }
    state->delays_close = false;
    state->pause_ms = state->pause_ms == 0 ? RETRY_DELAY_MS_MIN : 2 * state->pause_ms;
    const bool may_come_late = call->reply->integer == 0 && !state->was_granted;
    return may_come_late && state->pause_ms <= LEASE_LATE_MS_MAX ? state->pause_ms : 0;
}

static void completed(struct torc *handle, struct call *call)
{
    struct lease_return *state = call->context;
    if (state->delays_close) {
        waiter_call_done(handle, &handle->awaited_by_close);
    }
    const unsigned pause_ms = choose_pause(state, call);
    if (pause_ms == 0 || handle->close_has_begun) {
        free(state);
        return;
    }
    const struct bytes request = {call->request, call->size};
    submit(handle, state, call_create_encoded(request, 0), pause_ms);
}

void lease_return_start(const struct load_request *request, struct bytes key, struct bytes token,
                        bool was_granted)
{
    struct torc *handle = request->handle;
    const struct bytes argv[] = {BYTES_LITERAL("EVAL"), bytes_of(return_script), BYTES_LITERAL("1"),
                                 key, token};
    struct lease_return *state = malloc(sizeof(*state));
    if (state == NULL) {
        return;
    }
    /* A frozen node grants a lease when it thaws, so that one may outlast lease_ms. */
    const uint64_t patience_ms = (uint64_t)request->lease_ms + (was_granted ? 0 : LEASE_FROZEN_MS);
    *state = (struct lease_return){
        .until_ms = clock_now_ms() + patience_ms, .was_granted = was_granted, .delays_close = true};
    struct call *call = call_create(argv, 5, 0);
    handle_lock(handle);
    /* Without that thread, the call goes on whenever another call waits. */
    const bool has_thread = callbacks_start_thread(handle) == TORC_OK;
    submit(handle, state, call, 0);
    engine_flush_now(handle);
    if (has_thread && !handle->has_leader) {
        callbacks_wake(handle);
    }
    handle_unlock(handle);
}
