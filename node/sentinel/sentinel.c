#include "node/sentinel/sentinel.h"

#include "base/error.h"
#include "node/commands/command_errors.h"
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

const struct view_node *sentinel_master_of(struct worker *worker, const struct session *session)
{
    const struct view *view = worker_view(worker);
    const char *port = strrchr(session->address, ':');
    assert(port != NULL);
    const struct bytes host = {session->address, (size_t)(port - session->address)};
    return view == NULL ? NULL : master_choose(view, host, session->tls);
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
    uint64_t *lapsed_ms = &worker->node->sentinel->lapsed_ms[worker->index];
    *lapsed_ms = !is_cut_off(worker) ? 0 : *lapsed_ms == 0 ? now_ms : *lapsed_ms;
    /* After a quarter of a lease more, the others have replaced the node. */
    if (*lapsed_ms == 0 || now_ms < *lapsed_ms + worker->view->lease_ms / 4) {
        return;
    }
    const uint64_t lapsed_wall_ms = worker->now_wall_ms - (now_ms - *lapsed_ms);
    struct connection *next;
    for (struct connection *at = worker->connections; at != NULL; at = next) {
        struct session *session = &at->session;
        next = at->next;
        if (session->access != ACCESS_ANY || session->is_unix || session->has_secret) {
            continue;
        }
        if (session->created_ms < lapsed_wall_ms) {
            connection_close(at);
        } else if (at->first != NULL) {
            session_end(session);
        }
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

static bool is_served(const struct command *command)
{
    return command_is_among(command,
                            "acl|whoami auth client|getname client|id client|info client|setinfo "
                            "client|setname echo hello info ping quit reset role") ||
           strncmp(command->name, "sentinel", strlen("sentinel")) == 0;
}

static enum filtered before(struct connection *connection, const struct prepared *prepared,
                            struct reply_writer *writer)
{
    if (!connection->session.is_sentinel || !prepared_is_valid(prepared) ||
        is_served(prepared->command)) {
        return FILTER_PASS;
    }
    if (!subscribers_execute(connection, prepared, writer)) {
        reply_unknown_command(writer, prepared->argv, prepared->request.count);
    }
    return FILTER_ANSWERED;
}

static void ended(struct node *node, struct session *session)
{
    (void)node;
    subscribers_forget(session);
}

const struct session_filter sentinel_filter = {.began = began, .before = before, .ended = ended};
