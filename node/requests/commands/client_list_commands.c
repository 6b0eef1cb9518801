/* CLIENT LIST, INFO and KILL: the commands that look at other connections. They walk through the
 * registry under its lock, and connections that open or close wait for that. With ten thousand
 * clients it takes some milliseconds. */
#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/core/node.h"
#include "node/core/sessions/session.h"
#include "node/core/worker.h"
#include "node/requests/commands/client_filter.h"
#include "node/requests/commands/session_commands.h"
#include "node/requests/machine/client_review.h"

/* Fields that have no meaning in Torc have the
 * value of an idle client in Redis. */
void client_describe(struct buf *out, struct session *session, uint64_t now_ms)
{
    const struct command *command =
        atomic_load_explicit(&session->last_command, memory_order_relaxed);
    int protocol = atomic_load_explicit(&session->protocol_shown, memory_order_relaxed);
    uint64_t unsent = stat_read(&session->output_bytes);
    uint64_t unread = stat_read(&session->input_bytes) + stat_read(&session->read_ahead_bytes);
    uint64_t room = stat_read(&session->input_room);
    unsigned modes = atomic_load_explicit(&session->modes, memory_order_relaxed);
    bool tracks = (modes & SESSION_TRACKING) != 0;
    long long queued =
        (modes & SESSION_MULTI) != 0 ? (long long)stat_read(&session->queued_count) : -1;
    char flags[CLIENT_FLAGS_SIZE];
    struct buf watched = {0};
    client_flags(session, flags);
    (void)noted_keys_collect(&session->watched_keys, &watched);
    buf_append_format(
        out,
        "id=%llu addr=%s laddr=%s fd=%d name=%s age=%llu idle=%llu flags=%s capa=%s db=%u sub=%u "
        "psub=%u ssub=%u multi=%lld watch=%zu qbuf=%llu qbuf-free=%llu argv-mem=0 multi-mem=0 "
        "rbs=0 rbp=0 obl=0 oll=0 omem=%llu tot-mem=%llu events=%s cmd=%s user=%s redir=%lld "
        "resp=%d lib-name=%s lib-ver=%s tot-net-in=%llu tot-net-out=%llu tot-cmds=%llu\n",
        (unsigned long long)session->id, session->address, session->local_address, session->fd,
        session->name, (unsigned long long)client_age_s(session, now_ms),
        (unsigned long long)client_idle_s(session, now_ms), flags, client_capabilities(session),
        (unsigned)atomic_load_explicit(&session->database, memory_order_relaxed),
        (unsigned)stat_read(&session->subscriptions[LISTEN_CHANNEL]),
        (unsigned)stat_read(&session->subscriptions[LISTEN_PATTERN]),
        (unsigned)stat_read(&session->subscriptions[LISTEN_SHARD]), queued,
        noted_keys_count(&watched), (unsigned long long)unread, (unsigned long long)room,
        (unsigned long long)unsent, (unsigned long long)(unread + room + unsent + sizeof(*session)),
        unsent > 0 ? "rw" : "r", command == NULL ? "NULL" : command->name,
        session_user_name(session), tracks ? (long long)stat_read(&session->redirect) : -1LL,
        protocol == 3 ? 3 : 2, session->library_name, session->library_version,
        (unsigned long long)stat_read(&session->bytes_in),
        (unsigned long long)stat_read(&session->bytes_out),
        (unsigned long long)stat_read(&session->command_count));
}

void client_info_command(struct call *call)
{
    struct session_registry *registry = &worker_node(call->worker)->sessions;
    struct buf line = {0};
    pthread_mutex_lock(&registry->lock);
    client_describe(&line, call->session, call->worker->now_monotonic_ms);
    pthread_mutex_unlock(&registry->lock);
    call_reply_text(call, &line);
}

void client_list_command(struct call *call)
{
    struct client_filter filter;
    if (!client_filter_read(&filter, call, FILTER_TO_LIST)) {
        return;
    }
    struct session_registry *registry = &worker_node(call->worker)->sessions;
    struct buf lines = {0};
    pthread_mutex_lock(&registry->lock);
    for (struct session *session = registry->first; session != NULL; session = session->next) {
        if (client_filter_matches(&filter, session, call->worker->now_monotonic_ms)) {
            client_describe(&lines, session, call->worker->now_monotonic_ms);
        }
    }
    pthread_mutex_unlock(&registry->lock);
    client_filter_deinit(&filter);
    call_reply_text(call, &lines);
}

static size_t kill_matching(struct call *call, const struct client_filter *filter)
{
    struct node *node = worker_node(call->worker);
    struct session_registry *registry = &node->sessions;
    size_t killed = 0;
    pthread_mutex_lock(&registry->lock);
    for (struct session *session = registry->first; session != NULL; session = session->next) {
        if (!client_filter_matches(filter, session, call->worker->now_monotonic_ms)) {
            continue;
        }
        if (session == call->session) {
            session_end(session); /* so that it still gets the reply */
        } else {
            atomic_store(&session->kill_wanted, true);
            (void)client_review_ask(node->workers[session->worker_index], call->answer);
        }
        killed++;
    }
    pthread_mutex_unlock(&registry->lock);
    return killed;
}

void client_kill_command(struct call *call)
{
    struct client_filter filter = {0};
    if (call->argc == 3) {
        filter.required[CLIENT_ADDRESS] =
            (struct client_condition){.is_set = true, .text = call->argv[2]};
        if (kill_matching(call, &filter) > 0) {
            reply_ok(call->reply);
        } else {
            reply_error(call->reply, "ERR No such client");
        }
    } else if (client_filter_read(&filter, call, FILTER_TO_KILL)) {
        reply_integer(call->reply, (int64_t)kill_matching(call, &filter));
        client_filter_deinit(&filter);
    }
}
