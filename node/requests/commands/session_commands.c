#include "node/requests/commands/session_commands.h"
#include "node/commands/call.h"

#include "node/commands/describe/modules.h"
#include "node/commands/handlers.h"
#include "node/config/version.h"
#include "node/core/hooks/session_filter.h"
#include "node/core/node.h"
#include "node/core/sessions/session.h"
#include "node/resp/number.h"

#include <assert.h>
#include <string.h>

static void reply_argument(struct call *call)
{
    (call->may_consume ? reply_bulk_consuming : reply_bulk)(call->reply, call->argv[1]);
}

void ping_command(struct call *call)
{
    if (call->argc > 2) {
        reply_error(call->reply, "ERR wrong number of arguments for 'ping' command");
    } else if (call->session != NULL && call->session->protocol == 2 &&
               session_is_subscribed(call->session)) {
        reply_array(call->reply, 2);
        reply_bulk_text(call->reply, "pong");
        reply_bulk(call->reply, call->argc == 2 ? call->argv[1] : (struct bytes){"", 0});
    } else if (call->argc == 2) {
        reply_argument(call);
    } else {
        reply_simple(call->reply, "PONG");
    }
}

void echo_command(struct call *call)
{
    reply_argument(call);
}

void quit_command(struct call *call)
{
    session_end(call->session);
    reply_ok(call->reply);
}

void asking_command(struct call *call)
{
    /* The old owner serves a slot until the view that names the new one. So there is nothing that
     * ASKING would have to allow. */
    reply_ok(call->reply);
}

/* After READONLY, replicas may answer reads on the direct port, perhaps with slightly stale data.
 * On the client port it changes nothing: reads there are never stale. */
void readonly_command(struct call *call)
{
    call->session->readonly = true;
    reply_ok(call->reply);
}

void readwrite_command(struct call *call)
{
    call->session->readonly = false;
    reply_ok(call->reply);
}

bool connection_text_is_plain(struct bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '!' || text.data[i] > '~') {
            return false;
        }
    }
    return true;
}

static bool name_is_valid(struct call *call, struct bytes name)
{
    if (!connection_text_is_plain(name)) {
        reply_error(call->reply, "ERR Client names cannot contain spaces, newlines or special "
                                 "characters.");
        return false;
    }
    if (name.size > SESSION_NAME_SIZE_MAX) {
        reply_error(call->reply, "ERR Client names cannot be longer than %d bytes",
                    SESSION_NAME_SIZE_MAX);
        return false;
    }
    return true;
}

static void put_name(struct call *call, struct bytes name)
{
    struct session *session = call->session;
    struct session_registry *registry = &worker_node(call->worker)->sessions;
    pthread_mutex_lock(&registry->lock);
    if (name.size > 0) {
        memcpy(session->name, name.data, name.size);
    }
    session->name[name.size] = '\0';
    pthread_mutex_unlock(&registry->lock);
}

bool connection_set_name(struct call *call, struct bytes name)
{
    if (!name_is_valid(call, name)) {
        return false;
    }
    put_name(call, name);
    return true;
}

static void set_protocol(struct call *call, int protocol)
{
    call->session->protocol = protocol;
    atomic_store_explicit(&call->session->protocol_shown, protocol, memory_order_relaxed);
    call->reply->protocol = protocol;
}

void reset_command(struct call *call)
{
    struct session *session = call->session;
    set_protocol(call, 2);
    put_name(call, (struct bytes){NULL, 0});
    session->reply_mode = REPLY_ON;
    session->no_touch = false;
    session->pipeline_order = ORDER_DEFAULT;
    session->counts_nodes = false;
    session->refuses_waits = false;
    session->last_line_token = 0;
    session->moving = MOVING_OFF;
    session->wants_debugger = false;
    session->readonly = false;
    session_select(session, 0);
    /* Before a login, the filters hold only the login deadline and the count of requests. RESET
     * keeps both. */
    if (!session->anonymous) {
        filters_ended(worker_node(call->worker), session);
        if (session->access != ACCESS_BUS) {
            filters_began(call->worker, session);
        }
    }
    atomic_store_explicit(&session->no_evict, false, memory_order_relaxed);
    reply_simple(call->reply, "RESET");
}

static void reply_hello(struct call *call)
{
    struct reply_writer *reply = call->reply;
    const bool has_role = !call->session->is_sentinel;
    char zone[SHOWN_ZONE_SIZE];
    const bool has_zone = *shown_zone(&worker_node(call->worker)->config, zone) != '\0';
    reply_map(reply, 7u + has_role + has_zone);
    reply_bulk_text(reply, "server");
    reply_bulk_text(reply, "redis");
    reply_bulk_text(reply, "version");
    reply_bulk_text(reply, REDIS_COMPATIBLE_VERSION);
    reply_bulk_text(reply, "proto");
    reply_integer(reply, call->session->protocol);
    reply_named_count(reply, "id", call->session->id);
    reply_bulk_text(reply, "mode");
    reply_bulk_text(reply, session_mode_shown(call->session));
    if (has_role) {
        reply_bulk_text(reply, "role");
        reply_bulk_text(reply, call->session->is_replica ? "replica" : "master");
    }
    reply_bulk_text(reply, "modules");
    modules_reply(reply);
    if (has_zone) {
        reply_bulk_text(reply, "availability_zone");
        reply_bulk_text(reply, zone);
    }
    reply_bulk_text(reply, "torc_version");
    reply_bulk_text(reply, TORC_VERSION);
}

bool hello_read(struct call *call, struct hello *hello)
{
    int64_t protocol = call->session->protocol;
    if (call->argc >= 2 && !parse_int64(call->argv[1], &protocol)) {
        reply_error(call->reply, "ERR Protocol version is not an integer or out of range");
        return false;
    }
    if (protocol != 2 && protocol != 3) {
        reply_error(call->reply, "NOPROTO unsupported protocol version");
        return false;
    }
    *hello = (struct hello){.protocol = (int)protocol};
    for (size_t i = 2; i < call->argc; i++) {
        size_t left = call->argc - 1 - i;
        int64_t token = 0;
        if (call_argument_is(call, i, "auth") && left >= 2) {
            hello->user_index = i + 1;
            i += 2;
        } else if (call_argument_is(call, i, "setname") && left >= 1) {
            const struct bytes name = call->argv[i + 1];
            if (!name_is_valid(call, name)) {
                return false;
            }
            hello->has_name = true;
            memcpy(hello->name, name.data, name.size);
            hello->name[name.size] = '\0';
            i += 1;
        } else if (call_argument_is(call, i, "nowait")) {
            hello->refuses_waits = true;
        } else if (call_argument_is(call, i, "lastline") && left >= 1 &&
                   parse_int64(call->argv[i + 1], &token) && token > 0) {
            hello->last_line_token = (uint64_t)token;
            i += 1;
        } else {
            reply_error(call->reply, "ERR Syntax error in HELLO option '%.*s'",
                        reply_shown_size(call->argv[i]), call->argv[i].data);
            return false;
        }
    }
    return true;
}

void hello_apply(struct call *call, const struct hello *hello)
{
    if (hello->has_name) {
        put_name(call, bytes_of(hello->name));
    }
    if (hello->refuses_waits) {
        call->session->refuses_waits = true;
    }
    if (hello->last_line_token != 0) {
        call->session->last_line_token = hello->last_line_token;
    }
    set_protocol(call, hello->protocol);
    reply_hello(call);
}
