#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/core/node.h"
#include "node/core/sessions/session.h"
#include "node/core/worker.h"
#include "node/requests/commands/session_commands.h"
#include "node/requests/machine/client_review.h"
#include "node/requests/machine/pause.h"
#include "node/resp/number.h"

#include <string.h>

void client_id_command(struct call *call)
{
    reply_integer(call->reply, (int64_t)call->session->id);
}

void client_getname_command(struct call *call)
{
    /* Only this worker writes the name, so it may read it without the registry's lock. */
    if (call->session->name[0] == '\0') {
        reply_null(call->reply);
    } else {
        reply_bulk_text(call->reply, call->session->name);
    }
}

void client_setname_command(struct call *call)
{
    if (connection_set_name(call, call->argv[2])) {
        reply_ok(call->reply);
    }
}

void client_setinfo_command(struct call *call)
{
    struct session *session = call->session;
    const char *option = NULL;
    char *field = NULL;
    if (call_argument_is(call, 2, "lib-name")) {
        option = "lib-name";
        field = session->library_name;
    } else if (call_argument_is(call, 2, "lib-ver")) {
        option = "lib-ver";
        field = session->library_version;
    } else {
        reply_error(call->reply, "ERR Unrecognized option '%.*s'", reply_shown_size(call->argv[2]),
                    call->argv[2].data);
        return;
    }
    struct bytes value = call->argv[3];
    if (!connection_text_is_plain(value) || value.size > SESSION_NAME_SIZE_MAX) {
        reply_error(call->reply,
                    "ERR %s cannot contain spaces, newlines or special characters, nor be longer "
                    "than %d bytes.",
                    option, SESSION_NAME_SIZE_MAX);
        return;
    }
    struct session_registry *registry = &worker_node(call->worker)->sessions;
    pthread_mutex_lock(&registry->lock);
    memcpy(field, value.data, value.size);
    field[value.size] = '\0';
    pthread_mutex_unlock(&registry->lock);
    reply_ok(call->reply);
}

/* Unknown capabilities are ignored, so that clients may announce those of later servers. Valkey's
 * standalone replicas answer such a client with -REDIRECT; here no node has to. */
void client_capa_command(struct call *call)
{
    for (size_t i = 2; i < call->argc; i++) {
        if (call_argument_is(call, i, "redirect")) {
            atomic_store(&call->session->can_redirect, true);
        }
    }
    reply_ok(call->reply);
}

/* The connection drops this reply, and all others that the mode excludes, before it sends. */
void client_reply_command(struct call *call)
{
    struct session *session = call->session;
    if (call_argument_is(call, 2, "on")) {
        session->reply_mode = REPLY_ON;
    } else if (call_argument_is(call, 2, "off")) {
        session->reply_mode = REPLY_OFF;
    } else if (call_argument_is(call, 2, "skip")) {
        if (session->reply_mode != REPLY_OFF) {
            session->reply_mode = REPLY_SKIP_NEXT;
        }
    } else {
        call_reply_syntax_error(call);
        return;
    }
    reply_ok(call->reply);
}

/* Reads ON or OFF at argument 2. Otherwise replies with an error. */
static bool read_switch(struct call *call, bool *on)
{
    *on = call_argument_is(call, 2, "on");
    if (!*on && !call_argument_is(call, 2, "off")) {
        call_reply_syntax_error(call);
        return false;
    }
    return true;
}

void client_no_evict_command(struct call *call)
{
    bool on = false;
    if (read_switch(call, &on)) {
        atomic_store_explicit(&call->session->no_evict, on, memory_order_relaxed);
        reply_ok(call->reply);
    }
}

void client_no_touch_command(struct call *call)
{
    bool on = false;
    if (read_switch(call, &on)) {
        call->session->no_touch = on;
        reply_ok(call->reply);
    }
}

/* Without an argument it replies with the order that is in force. */
void client_pipeline_order_command(struct call *call)
{
    static const char *const names[] = {
        [ORDER_DEFAULT] = "default", [ORDER_RANKED] = "ranked", [ORDER_STRICT] = "strict"};
    if (call->argc == 2) {
        bool strict = session_order_is_strict(worker_node(call->worker), call->session);
        reply_bulk_text(call->reply, names[strict ? ORDER_STRICT : ORDER_RANKED]);
        return;
    }
    for (size_t order = 0; order < sizeof(names) / sizeof(names[0]); order++) {
        if (call->argc == 3 && call_argument_is(call, 2, names[order])) {
            call->session->pipeline_order = (uint8_t)order;
            reply_ok(call->reply);
            return;
        }
    }
    reply_error(call->reply, "ERR CLIENT PIPELINE-ORDER takes one of STRICT, RANKED and DEFAULT");
}

void client_pause_command(struct call *call)
{
    struct node *node = worker_node(call->worker);
    int64_t timeout_ms = 0;
    bool writes_only = call->argc > 3 && call_argument_is(call, 3, "write");
    if (call->argc > 4 || (call->argc == 4 && !writes_only && !call_argument_is(call, 3, "all"))) {
        reply_error(call->reply, "ERR CLIENT PAUSE mode must be WRITE or ALL");
    } else if (!parse_int64(call->argv[2], &timeout_ms)) {
        reply_error(call->reply, "ERR timeout is not an integer or out of range");
    } else if (timeout_ms < 0) {
        reply_error(call->reply, "ERR timeout is negative");
    } else if ((uint64_t)timeout_ms > INT64_MAX - call->now_ms) {
        reply_error(call->reply, "ERR timeout is out of range");
    } else {
        pause_begin(node, call->worker->now_monotonic_ms + (uint64_t)timeout_ms, writes_only);
        reply_ok(call->reply);
    }
}

void client_unpause_command(struct call *call)
{
    struct node *node = worker_node(call->worker);
    pause_end(node, UINT64_MAX);
    for (unsigned i = 0; i < node->worker_count; i++) {
        node_wake_worker(node, i);
    }
    reply_ok(call->reply);
}

/* Makes the session's worker end its wait. False if it does not wait. */
static bool unblock(struct call *call, uint64_t id, enum session_blocking how)
{
    struct node *node = worker_node(call->worker);
    struct session_registry *registry = &node->sessions;
    bool unblocked = false;
    pthread_mutex_lock(&registry->lock);
    for (struct session *session = registry->first; session != NULL; session = session->next) {
        if (session->id == id) {
            int blocked = SESSION_BLOCKED;
            unblocked = atomic_compare_exchange_strong(&session->blocking, &blocked, how);
            if (unblocked) {
                (void)client_review_ask(node->workers[session->worker_index], call->answer);
            }
            break;
        }
    }
    pthread_mutex_unlock(&registry->lock);
    return unblocked;
}

void client_unblock_command(struct call *call)
{
    int64_t id = 0;
    if (!call_argument_int64(call, 2, &id)) {
        return;
    }
    if (call->argc > 4 || (call->argc == 4 && !call_argument_is(call, 3, "timeout") &&
                           !call_argument_is(call, 3, "error"))) {
        reply_error(call->reply, "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
        return;
    }
    bool error = call->argc == 4 && call_argument_is(call, 3, "error");
    reply_integer(call->reply, unblock(call, (uint64_t)id,
                                       error ? SESSION_UNBLOCK_ERROR : SESSION_UNBLOCK_TIMEOUT));
}
