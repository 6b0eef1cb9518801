#include "client/engine/call.h"

#include "base/error.h"
#include "base/linked_list.h"
#include "client/engine/clock.h"
#include "client/engine/handle.h"
#include "client/rules/reply.h"
#include "client/rules/reply_action.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#define NAME_SHOWN_MAX 32
#define TEXT_SIZE_MAX 400

struct call *call_create_blank(size_t size, size_t room)
{
    struct call *call = malloc(sizeof(*call) + size + room);
    if (call != NULL) {
        memset(call, 0, sizeof(*call));
        atomic_init(&call->references, 1);
        call->size = size;
        call->prefix_room = room;
        call->route.slot = REQUEST_NO_SLOT;
    }
    return call;
}

struct call *call_create(const struct bytes *argv, size_t argc, size_t room)
{
    struct call *call = call_create_blank(request_size(argv, argc), room);
    if (call != NULL) {
        request_write(call->request, argv, argc);
    }
    return call;
}

struct call *call_create_encoded(struct bytes request, size_t room)
{
    struct call *call = call_create_blank(request.size, room);
    if (call != NULL && request.size > 0) {
        memcpy(call->request, request.data, request.size);
    }
    return call;
}

void call_retain(struct call *call)
{
    atomic_fetch_add_explicit(&call->references, 1, memory_order_relaxed);
}

void call_release(struct call *call)
{
    /* The last holder needs no atomic write, which costs more than a read. */
    if (atomic_load_explicit(&call->references, memory_order_acquire) == 1 ||
        atomic_fetch_sub_explicit(&call->references, 1, memory_order_acq_rel) == 1) {
        torc_reply_free(call->reply);
        free(call->text);
        free(call);
    }
}

void call_release_if_done(struct call *call)
{
    if (call->completed && call->place == CALL_NOWHERE && call->pins == 0 && call->in_engine) {
        assert(call->ticket_count == 0);
        call->in_engine = false;
        call_release(call);
    }
}

void call_unpin(struct call *call)
{
    assert(call->pins > 0);
    call->pins--;
    call_release_if_done(call);
}

void call_set_deadline(const struct torc *handle, struct call *call, int timeout_ms)
{
    call->deadline_ms =
        clock_now_ms() + (timeout_ms > 0 ? (unsigned)timeout_ms : handle->options.timeout_ms);
}

struct bytes call_command_name(const struct call *call)
{
    /* "*<count>\r\n$<size>\r\n<name>\r\n"; a name is not empty. */
    const char *name = memchr(call->request, '$', call->size);
    if (name == NULL) {
        return BYTES_LITERAL("connect");
    }
    name = (const char *)memchr(name, '\n', call->size - (size_t)(name - call->request)) + 1;
    const char *end = memchr(name, '\r', call->size - (size_t)(name - call->request));
    return (struct bytes){name, (size_t)(end - name)};
}

void call_clear_result(struct call *call)
{
    torc_reply_free(call->reply);
    call->reply = NULL;
    free(call->text);
    call->text = NULL;
    call->error = TORC_OK;
    call->timed_out_unsent = false;
}

void call_set_error(struct call *call, int error, const struct endpoint *endpoint,
                    const char *reason)
{
    char where[ENDPOINT_TEXT_SIZE] = "no node";
    const struct bytes name = call_command_name(call);
    call_clear_result(call);
    call->error = error;
    call->text = malloc(TEXT_SIZE_MAX);
    if (call->text == NULL) {
        return;
    }
    if (endpoint != NULL) {
        endpoint_format(endpoint, where);
    }
    (void)snprintf(call->text, TEXT_SIZE_MAX, "%.270s: %.*s: %s", where,
                   name.size < NAME_SHOWN_MAX ? (int)name.size : NAME_SHOWN_MAX, name.data, reason);
}

void call_set_unsent_timeout(struct call *call, const struct endpoint *endpoint, const char *reason)
{
    call_set_error(call, TORC_ETIMEOUT, endpoint, reason);
    call->timed_out_unsent = true;
}

/* True for a refusal that the node may give without having looked for the request ID, or without
 * recording it there. It says nothing about an earlier attempt. A node marks some as UNCERTAIN
 * itself, and the program gets the same error for those. */
static bool was_refused_before_its_id(const struct call *call)
{
    static const char *const refusals[] = {"NOAUTH ",
                                           "NOPERM ",
                                           "DENIED ",
                                           "LIMITED ",
                                           "READONLY ",
                                           "ERR max number of clients",
                                           "OOM ",
                                           "MISCONF ",
                                           "BUSY ",
                                           "NOSCRIPT ",
                                           "ERR Function not found",
                                           "UNCERTAIN the write may yet be made "};
    if (call->reply == NULL) {
        return call->error == TORC_EREPLY || call->error == TORC_ETLS; /* of a new connection */
    }
    for (size_t i = 0; i < sizeof(refusals) / sizeof(*refusals); i++) {
        if (reply_is_error(call->reply, refusals[i])) {
            return true;
        }
    }
    return false;
}

/* True if the call's result tells the application that the command was not executed. */
static bool says_unexecuted(const struct call *call)
{
    if (call->has_id && was_refused_before_its_id(call)) {
        return true;
    }
    if (call->reply != NULL && call->reply->type == REDIS_REPLY_ERROR) {
        struct reply_action action;
        reply_action_read(&action, call->reply, "");
        return action.kind != REPLY_RETURN && action.kind != REPLY_MAYBE_EXECUTED;
    }
    return call->timed_out_unsent || call->error == TORC_ECONNECT || call->error == TORC_ERESOLVE ||
           call->error == TORC_EUNAVAILABLE || call->error == TORC_EAGAIN;
}

bool call_is_uncertain(const struct call *call)
{
    if (call->reply != NULL) {
        struct reply_action action;
        reply_action_read(&action, call->reply, "");
        return action.kind == REPLY_MAYBE_EXECUTED;
    }
    return call->error == TORC_ETIMEOUT || call->error == TORC_ECLOSED ||
           call->error == TORC_EPROTOCOL || call->error == TORC_ENOMEM;
}

void call_report_maybe_executed(struct call *call)
{
    if (call->route.readonly || call->repeatable || call->subscription != NULL ||
        !says_unexecuted(call)) {
        return;
    }
    char reason[TEXT_SIZE_MAX];
    (void)snprintf(reason, sizeof(reason), "it may or may not have been executed; last: %.200s",
                   call->reply != NULL  ? call->reply->str
                   : call->text != NULL ? call->text
                                        : "");
    call_set_error(call, TORC_ETIMEOUT, NULL, reason);
}

void call_list_append(struct call_list *list, struct call *call)
{
    LIST_APPEND(list->first, call, next, previous);
    list->count++;
}

void call_list_remove(struct call_list *list, struct call *call)
{
    assert(list->count > 0);
    LIST_REMOVE(list->first, call, next, previous);
    list->count--;
}

void call_list_insert(struct call_list *list, struct call *call)
{
    struct call *after = LIST_LAST(list->first, previous);
    while (after != NULL && after->sequence > call->sequence) {
        after = after == list->first ? NULL : after->previous;
    }
    LIST_INSERT(list->first, after, call, next, previous);
    list->count++;
}

struct call *call_list_take(struct call_list *list)
{
    struct call *call = list->first;
    if (call != NULL) {
        call_list_remove(list, call);
    }
    return call;
}
