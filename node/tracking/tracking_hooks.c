/* Connects tracking to the node: which events of keys it wants to hear of, and what it does before
 * its clients' commands. */
#include "node/tracking/tracking_hooks.h"

#include "base/error.h"
#include "node/commands/command.h"
#include "node/core/hooks/key_listener.h"
#include "node/core/hooks/session_filter.h"
#include "node/core/sessions/session.h"
#include "node/requests/client/dispatch.h"
#include "node/requests/machine/connection.h"
#include "node/tracking/remote_reads.h"
#include "node/tracking/tracking.h"

#include <string.h>

static bool note_for_peer(struct node *node, struct session *peer)
{
    const struct tracking_options options = {0};
    return peer->tracker != NULL || tracking_begin(node, peer, &options) == TORC_OK;
}

const struct key_listener tracking_listener = {.used = tracking_keys_used,
                                               .gone = tracking_key_gone,
                                               .flushed = tracking_slot_flushed,
                                               .stopped = tracking_slot_lost,
                                               .frozen = tracking_keys_frozen,
                                               .flushed_all = tracking_tell_all,
                                               .read_sent = remote_reads_sent,
                                               .read_answered = remote_reads_answered,
                                               .note_for_peer = note_for_peer};

/* CLIENT CACHING applies to the next command, or to the whole transaction that it begins. As in
 * Redis, other CLIENT commands may come in between. */
static bool keeps_caching(const struct command *command, unsigned modes)
{
    if ((modes & SESSION_MULTI) != 0) {
        return command == NULL || !command_has(command, TRAIT_ENDS_MULTI);
    }
    return command != NULL && (strncmp(command->name, "client|", strlen("client|")) == 0 ||
                               strcmp(command->name, "multi") == 0);
}

static void refused(struct session *session, const struct command *command)
{
    (void)command;
    if (!session_in_multi(session)) {
        atomic_fetch_and(&session->modes, ~(unsigned)SESSION_CACHING);
    }
}

static enum filtered before(struct connection *connection, const struct prepared *prepared,
                            struct reply_writer *writer)
{
    (void)writer;
    struct session *session = &connection->session;
    const struct command *command = prepared->command;
    unsigned modes = atomic_load_explicit(&session->modes, memory_order_relaxed);
    if (prepared->slot == FRAME_NO_SLOT) {
        tracking_deliver(connection);
    }
    bool is_valid = prepared_is_valid(prepared);
    if ((modes & SESSION_CACHING) != 0 && !keeps_caching(command, modes)) {
        atomic_fetch_and(&session->modes, ~(unsigned)SESSION_CACHING);
    }
    return is_valid && tracking_wants(modes, command) ? FILTER_NOTE_READS : FILTER_PASS;
}

static void ended(struct node *node, struct session *session)
{
    tracking_end(node, session);
}

const struct session_filter tracking_filter = {
    .before = before, .refused = refused, .ended = ended};
