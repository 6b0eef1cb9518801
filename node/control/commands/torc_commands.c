/* Commands from other nodes, and from client libraries that know Torc: views, quorum messages and
 * gossip. */
#include "base/error.h"
#include "base/own_clients.h"
#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/control/control.h"
#include "node/control/views/quorum_driver.h"
#include "node/control/views/settings_driver.h"
#include "node/core/node.h"
#include "node/core/sessions/session.h"
#include "node/os/clock.h"
#include "node/security/bus_guard.h"
#include "ring/feature_level.h"

#include <string.h>

#define NODE_IS_STARTING "CLUSTERDOWN the node is starting"

/* TORC.VIEW [LEVEL level]: replies with the encoded view, in a form that a reader of that feature
 * level can decode. Without a level, clients get the form that every client can read, and nodes get
 * the full view. TORC.VIEW EPOCH: replies with the view's epoch alone. */
void torc_view_command(struct call *call)
{
    struct node *node = worker_node(call->worker);
    int64_t reader_level = call->session->access == ACCESS_BUS ? FEATURE_LEVEL : 0;
    const bool only_epoch = call->argc == 2 && call_argument_is(call, 1, "epoch");
    if (call->argc != 1 && !only_epoch &&
        (call->argc != 3 || !call_argument_is(call, 1, "level"))) {
        call_reply_syntax_error(call);
        return;
    }
    if (call->argc == 3 && !call_argument_int64(call, 2, &reader_level)) {
        return;
    }
    if (!feature_level_is_valid(reader_level)) {
        reply_error(call->reply, "ERR the level is out of range");
        return;
    }
    const bool is_joining_node = strcmp(call->session->name, NAME_OF_NODE) == 0;
    if (is_joining_node && bus_guard_is_closed(node->credentials)) {
        /* With the view, the other node would count itself a member, and wait in vain. */
        reply_error(call->reply, "DENIED " BUS_IS_CLOSED ". " BUS_CURES);
        return;
    }
    if (out_of_service_is_active(&node->out_of_service)) {
        /* Joining nodes and clients then turn to their other seeds. */
        reply_error(call->reply, "%s", out_of_service_error(&node->out_of_service).text);
        return;
    }
    const struct view *view = node_view(node);
    if (view == NULL) {
        struct lone_node *lone = &node->control->lone;
        atomic_store(&lone->was_asked, true);
        /* Only a new node may say that it has no cluster: see bootstrap.h. */
        reply_error(call->reply, "%s",
                    lone->state == LONE_WAITS          ? lone->reply
                    : node->control->remembers_cluster ? NODE_IS_STARTING
                                                       : CALL_NOT_JOINED);
        return;
    }
    if (is_joining_node && level_is_below_floor(view->level)) {
        /* The level is about to rise, but this view would make the other node exit. */
        reply_error(call->reply, NODE_IS_STARTING);
        view_release(view);
        return;
    }
    if (only_epoch) {
        reply_integer(call->reply, (int64_t)view->epoch);
        view_release(view);
        return;
    }
    struct buf encoded = {0};
    view_encode_for(view, (uint16_t)reader_level, &encoded);
    view_release(view);
    if (encoded.failed) {
        call_reply_no_memory(call);
    } else {
        reply_bulk(call->reply, buf_bytes(&encoded));
    }
    buf_deinit(&encoded);
}

/* torc.quorum MESSAGE: passes a message to the control thread, which answers with messages of its
 * own. */
void torc_quorum_command(struct call *call)
{
    if (call->argc != 2) {
        call_reply_syntax_error(call);
        return;
    }
    int result =
        quorum_driver_post(&worker_node(call->worker)->control->quorum_driver, call->argv[1]);
    if (result != TORC_OK) {
        reply_error(call->reply, "ERR the message is dropped: %s", torc_strerror(result));
    } else {
        reply_ok(call->reply);
    }
}

/* torc.settings MESSAGE: passes a message of the agreement on settings to the control thread. */
void torc_settings_command(struct call *call)
{
    if (call->argc != 2) {
        call_reply_syntax_error(call);
        return;
    }
    int result = settings_post_message(worker_node(call->worker)->control->settings, call->argv[1]);
    if (result != TORC_OK) {
        reply_error(call->reply, "ERR the message is dropped: %s", torc_strerror(result));
    } else {
        reply_ok(call->reply);
    }
}

/* torc.gossip STATE: merges the sender's state, and replies with this node's state. */
void torc_gossip_command(struct call *call)
{
    struct node *node = worker_node(call->worker);
    struct buf state = {0};
    if (call->argc != 2) {
        call_reply_syntax_error(call);
        return;
    }
    int result = TORC_EAGAIN;
    pthread_mutex_lock(&node->gossip_lock);
    if (node->gossip != NULL) {
        result = gossip_merge_state(node->gossip, call->argv[1], clock_monotonic_ms());
        gossip_encode_state(node->gossip, &state);
    }
    pthread_mutex_unlock(&node->gossip_lock);
    if (result != TORC_OK || state.failed) {
        reply_error(call->reply, "ERR the state is refused: %s",
                    torc_strerror(state.failed ? TORC_ENOMEM : result));
    } else {
        reply_bulk(call->reply, buf_bytes(&state));
    }
    buf_deinit(&state);
}

/* torc.twins ID ADDRESS ADDRESS: the client addresses of two processes with that identity. */
void torc_twins_command(struct call *call)
{
    struct twins *twins = &worker_node(call->worker)->control->twins;
    if (call->argc == 4 && twins_receive(twins, call->argv[1], call->argv[2], call->argv[3])) {
        reply_ok(call->reply);
    } else {
        call_reply_syntax_error(call);
    }
}
