#include "node/sentinel/sentinel.h"

#include "base/error.h"
#include "node/commands/command_errors.h"
#include "node/control/control.h"
#include "node/requests/client/client_socket.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/prepared.h"
#include "node/sentinel/master.h"
#include "node/sentinel/subscribers.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

int sentinel_create(struct node *node)
{
    if (node->config.sentinel_port == 0) {
        return TORC_OK;
    }
    node->sentinel = calloc(1, sizeof(*node->sentinel));
    if (node->sentinel == NULL) {
        return TORC_ENOMEM;
    }
    pthread_mutex_init(&node->sentinel->lock, NULL);
    return TORC_OK;
}

void sentinel_destroy(struct node *node)
{
    if (node->sentinel != NULL) {
        for (size_t i = 0; i < WORKERS_MAX; i++) {
            sentinel_events_deinit(&node->sentinel->events[i]);
        }
        pthread_mutex_destroy(&node->sentinel->lock);
        free(node->sentinel);
    }
}

void sentinel_note_name(struct sentinel *sentinel, struct bytes name)
{
    assert(name.size < sizeof(*sentinel->names));
    size_t at = 0;
    pthread_mutex_lock(&sentinel->lock);
    while (at < SENTINEL_NAMES_MAX - 1 && !bytes_equal(name, bytes_of(sentinel->names[at]))) {
        at++;
    }
    memmove(sentinel->names + 1, sentinel->names, at * sizeof(*sentinel->names));
    memcpy(sentinel->names[0], name.data, name.size);
    sentinel->names[0][name.size] = '\0';
    pthread_mutex_unlock(&sentinel->lock);
}

void sentinel_get_names(const struct node *node, struct master_names *out)
{
    struct sentinel *sentinel = node->sentinel;
    memcpy(out->items[0], node->config.sentinel_name, sizeof(out->items[0]));
    out->count = 1;
    pthread_mutex_lock(&sentinel->lock);
    for (size_t i = 0; i < SENTINEL_NAMES_MAX && sentinel->names[i][0] != '\0'; i++) {
        if (strcmp(sentinel->names[i], out->items[0]) != 0) {
            memcpy(out->items[out->count++], sentinel->names[i], sizeof(out->items[0]));
        }
    }
    pthread_mutex_unlock(&sentinel->lock);
}

bool listed_masters_next(struct listed_masters *masters)
{
    const char *configured = masters->node->config.sentinel_name;
    if (masters->name == NULL) {
        masters->name = configured;
        return true;
    }
    do {
        masters->group =
            masters->view == NULL ? NULL : key_groups_after(masters->view->groups, masters->group);
    } while (masters->group != NULL && strcmp(masters->group->name, configured) == 0);
    masters->name = masters->group != NULL ? masters->group->name : masters->name;
    return masters->group != NULL;
}

const struct view_node *sentinel_master_in(const struct view *view, const struct session *session,
                                           struct bytes name)
{
    const char *port = strrchr(session->address, ':');
    assert(port != NULL);
    const struct bytes host = {session->address, (size_t)(port - session->address)};
    return view == NULL ? NULL : master_choose(view, name, host, session->tls);
}

/* ---- a node that is cut off ---- */

/* A node that knows that it is not up still hears the others, and passes requests on to them. */
static bool is_cut_off(const struct worker *worker)
{
    const int self = worker->view == NULL ? -1 : view_find(worker->view, &worker->node->id);
    return !worker->has_lease && self >= 0 && worker->view->nodes[self].status == NODE_UP;
}

/* Most clients ask a sentinel only when they connect. Whoever connects to a node that is cut off
 * may be an operator, and is disconnected only after a request that had to wait. */
void sentinel_tick(struct worker *worker, uint64_t now_ms)
{
    if (worker->node->sentinel == NULL) {
        return;
    }
    sentinel_events_tick(worker, now_ms);
    uint64_t *lapsed_ms = &worker->node->sentinel->lapsed_ms[worker->index];
    *lapsed_ms = !is_cut_off(worker) ? 0 : *lapsed_ms == 0 ? now_ms : *lapsed_ms;
    /* After a quarter of a lease more, the others have replaced the node, unless they are still
     * deciding. While the voters change no node has a lease, and clients had better wait here. */
    if (*lapsed_ms == 0 || now_ms < *lapsed_ms + worker->view->lease_ms / 4 ||
        quorum_driver_is_in_touch(&worker->node->control->quorum_driver)) {
        return;
    }
    struct connection *next;
    unsigned closed = 0;
    for (struct connection *at = worker->connections; at != NULL; at = next) {
        struct session *session = &at->session;
        next = at->next;
        if (session->access != ACCESS_ANY || session->is_unix || session->has_secret) {
            continue;
        }
        if (session->created_ms < *lapsed_ms) {
            connection_close(at);
            closed++;
        } else if (at->first != NULL) {
            session_end(session);
        }
    }
    if (closed > 0) {
        log_warning(&worker->node->log,
                    "this node has no lease: disconnected %u clients of worker %u, so that they "
                    "ask a sentinel for another node",
                    closed, worker->index);
    }
}

/* ---- the filter ---- */

static void began(struct worker *worker, struct session *session)
{
    (void)worker;
    if (session->is_sentinel) {
        atomic_fetch_or(&session->modes, SESSION_SENTINEL);
    }
}

/* Answers the commands that mean something else to a sentinel than to a node. */
static bool answer(struct connection *connection, const struct prepared *prepared,
                   struct reply_writer *writer)
{
    const struct command *command = prepared->command;
    if (command->sentinel == SENTINEL_LACKS) {
        reply_unknown_command(writer, prepared->argv, prepared->request.count);
    } else if (strcmp(command->name, "client|maint_notifications") == 0) {
        /* MOVING would send the client to a client port. */
        reply_unknown_subcommand(
            writer, command_find(connection->worker->node->commands, prepared->argv[0]),
            prepared->argv, prepared->request.count);
    } else if (command->sentinel == SENTINEL_IGNORES) {
        reply_ok(writer);
    } else if (strcmp(command->name, "publish") == 0) {
        reply_error(writer, "ERR Only HELLO messages are accepted by Sentinel instances.");
    } else if (command->sentinel == SENTINEL_REFUSES) {
        /* Whoever sends these to a sentinel does not expect them to affect the data servers. */
        reply_error(writer, "ERR '%s' would affect more than the sentinel; use the client port",
                    command->name);
    } else {
        return subscribers_execute(connection, prepared, writer);
    }
    return true;
}

static enum filtered before(struct connection *connection, const struct prepared *prepared,
                            struct reply_writer *writer)
{
    if (!connection->session.is_sentinel || !prepared_is_valid(prepared)) {
        return FILTER_PASS;
    }
    /* An error reply would keep some clients from trying the next sentinel. Operators and probes
     * can still ask what is wrong. */
    if ((!connection->worker->has_lease || worker_view(connection->worker) == NULL) &&
        prepared->command->sentinel != SENTINEL_ALWAYS_SERVES) {
        session_end(&connection->session);
        return FILTER_ANSWERED;
    }
    return answer(connection, prepared, writer) ? FILTER_ANSWERED : FILTER_PASS;
}

static void ended(struct node *node, struct session *session)
{
    (void)node;
    subscribers_forget(session);
}

const struct session_filter sentinel_filter = {.began = began, .before = before, .ended = ended};
