#include "client/engine/query.h"

#include "base/error.h"
#include "client/engine/clock.h"
#include "client/engine/engine.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The last part of "<endpoint>: <command>: <reason>": see call_set_error. */
static const char *reason_of(const struct call *call)
{
    const char *command = call->text == NULL ? NULL : strstr(call->text, ": ");
    const char *reason = command == NULL ? NULL : strstr(command + 2, ": ");
    return reason == NULL ? torc_strerror(call->error) : reason + 2;
}

/* The calls of query_nodes. */
struct questions {
    struct call **calls; /* one is NULL without memory */
    size_t count;
};

static void release_questions(struct questions *questions)
{
    for (size_t i = 0; i < questions->count; i++) {
        call_release_at(&questions->calls[i]);
    }
    free(questions->calls);
}

int query_nodes(struct torc *handle, const struct endpoint *endpoints, size_t count,
                const struct bytes *argv, size_t argc, unsigned timeout_ms, redisReply **replies,
                struct query_failure *failures)
{
    struct waiter waiter = {.remaining = 0};
    struct call **calls = calloc(count + 1, sizeof(struct call *));
    if (calls == NULL) {
        return TORC_ENOMEM;
    }
    ON_EXIT(release_questions) struct questions questions = {calls, count};
    handle_lock(handle);
    for (size_t i = 0; i < count; i++) {
        struct node *node =
            nodes_get(&handle->nodes, &endpoints[i], handle->options.connections_per_node);
        calls[i] = node == NULL ? NULL : call_create(argv, argc, 0);
        if (calls[i] == NULL) {
            continue;
        }
        calls[i]->target = node;
        calls[i]->waiter = &waiter;
        calls[i]->deadline_ms = clock_now_ms() + timeout_ms;
        waiter.remaining++;
        int result = engine_submit(handle, calls[i]);
        assert(result == TORC_OK); /* calls with a target node have no limit */
    }
    engine_flush_now(handle);
    waiter_wait_or_withdraw(handle, &waiter);
    for (size_t i = 0; i < count; i++) {
        failures[i] = (struct query_failure){.error = TORC_ENOMEM};
        replies[i] = NULL;
        if (calls[i] != NULL) {
            failures[i].error = calls[i]->error;
            (void)snprintf(failures[i].reason, sizeof(failures[i].reason), "%s",
                           reason_of(calls[i]));
            replies[i] = calls[i]->reply;
            calls[i]->reply = NULL;
        }
    }
    return TORC_OK;
}

int query_node(struct torc *handle, const struct endpoint *endpoint, const struct bytes *argv,
               size_t argc, unsigned timeout_ms, redisReply **reply)
{
    struct query_failure failure;
    int result = query_nodes(handle, endpoint, 1, argv, argc, timeout_ms, reply, &failure);
    return result == TORC_OK ? failure.error : result;
}

bool query_newer_view(struct torc *handle, unsigned timeout_ms)
{
    const uint64_t until_ms = clock_now_ms() + timeout_ms;
    struct discovery *discovery = &handle->discovery;
    struct waiter waiter = {.remaining = 1};
    DEFER_CANCELLATION();
    handle_lock(handle);
    assert(discovery->waiter == NULL);
    discovery->waiter = &waiter;
    handle->refresh.wanted = true;
    handle->refresh.due_ms = 0;
    engine_schedule(handle, 0);
    const bool ended = waiter_wait(handle, &waiter, until_ms);
    handle_lock(handle);
    discovery->waiter = NULL;
    const bool answered = ended && discovery->answered;
    handle->refresh.wanted = false;
    handle_unlock(handle);
    return answered;
}

const struct view *query_known_view(struct torc *handle)
{
    handle_lock(handle);
    const struct topology *topology = handle->routing.topology;
    const struct view *view =
        topology == NULL || topology->view == NULL ? NULL : view_retain(topology->view);
    handle_unlock(handle);
    return view;
}
