#include "node/pubsub/subscriptions.h"

#include "base/error.h"
#include "base/linked_list.h"
#include "node/access/login.h"
#include "node/pubsub/listening.h"
#include "node/pubsub/pubsub.h"
#include "node/requests/machine/connection.h"
#include "node/requests/replies/order.h"
#include "node/resp/glob.h"

/* A publisher chooses how long a name is, so one search of it is no fault of the subscriber. But a
 * client with very many patterns could stop the node. So many of them may search any name. */
#define SEARCHING_PATTERNS_MAX 128

static struct channels *channels_of(const struct connection *connection)
{
    return connection->worker->node->pubsub->channels;
}

/* Adds `change`, 1 or -1, to the client's count of subscriptions of that kind. */
static void count(struct session *session, enum listen_kind kind, int change)
{
    uint64_t all = 0;
    stat_add(&session->subscriptions[kind], (uint64_t)change); /* unsigned numbers wrap */
    for (unsigned i = 0; i < LISTEN_KINDS; i++) {
        all += stat_read(&session->subscriptions[i]);
    }
    if (all == 0) {
        atomic_fetch_and(&session->modes, ~(unsigned)SESSION_SUBSCRIBED);
    } else {
        atomic_fetch_or(&session->modes, SESSION_SUBSCRIBED);
    }
}

int subscriptions_add(struct connection *connection, enum listen_kind kind, struct bytes name,
                      const struct request *request)
{
    struct channels *channels = channels_of(connection);
    const unsigned worker = connection->worker->index;
    struct session *session = &connection->session;
    if (channels_find(channels, worker, connection, kind, name) != NULL) {
        return TORC_EEXIST;
    }
    const bool may_search = kind == LISTEN_PATTERN &&
                            session->searching_patterns < SEARCHING_PATTERNS_MAX &&
                            glob_searches(name);
    /* Numbered first, so that it gets every message whose PUBLISH has counted it. */
    const uint64_t number =
        atomic_fetch_add(&connection->worker->node->pubsub->last_subscription, 1) + 1;
    struct subscription *added = channels_add(channels, worker, connection, kind, name, may_search);
    if (added == NULL) {
        return TORC_ENOMEM;
    }
    session->searching_patterns += may_search;
    added->number = number;
    added->sequence = request == NULL ? 0 : request->sequence;
    LIST_APPEND(session->subscribed[kind], added, own_next, own_previous);
    count(session, kind, 1);
    return TORC_OK;
}

bool subscriptions_are_confirmed(const struct connection *connection)
{
    const struct request *waiting = connection->unfinished;
    const uint64_t first_unconfirmed =
        waiting != NULL && order_is_subscription(waiting->command) ? waiting->sequence : UINT64_MAX;
    for (unsigned kind = 0; kind < LISTEN_KINDS; kind++) {
        const struct subscription *oldest = connection->session.subscribed[kind];
        if (oldest != NULL && oldest->sequence < first_unconfirmed) {
            return true;
        }
    }
    return false;
}

static void end(struct connection *connection, struct subscription *subscription)
{
    struct session *session = &connection->session;
    const enum listen_kind kind = subscription->channel->kind;
    listening_end(connection->worker->node, kind,
                  channel_name(channels_of(connection), subscription->channel));
    session->searching_patterns -= subscription->may_search;
    LIST_REMOVE(session->subscribed[kind], subscription, own_next, own_previous);
    channels_remove(channels_of(connection), connection->worker->index, subscription);
    count(session, kind, -1);
}

void subscriptions_remove(struct connection *connection, enum listen_kind kind, struct bytes name)
{
    struct subscription *found =
        channels_find(channels_of(connection), connection->worker->index, connection, kind, name);
    if (found != NULL) {
        end(connection, found);
    }
}

struct bytes subscriptions_first(const struct connection *connection, enum listen_kind kind)
{
    const struct subscription *first = connection->session.subscribed[kind];
    return first == NULL ? (struct bytes){NULL, 0}
                         : channel_name(channels_of(connection), first->channel);
}

bool subscriptions_are_permitted(struct connection *connection)
{
    const struct user *user = login_restricted_user(&connection->session);
    for (unsigned kind = 0; kind < LISTEN_KINDS && user != NULL; kind++) {
        for (const struct subscription *at = connection->session.subscribed[kind]; at != NULL;
             at = at->own_next) {
            if (!permit_channel(user, channel_name(channels_of(connection), at->channel),
                                kind == LISTEN_PATTERN)) {
                return false;
            }
        }
    }
    return true;
}

void subscriptions_end(struct connection *connection)
{
    for (unsigned kind = 0; kind < LISTEN_KINDS; kind++) {
        while (connection->session.subscribed[kind] != NULL) {
            end(connection, connection->session.subscribed[kind]);
        }
    }
}

uint64_t subscriptions_shown(const struct session *session, enum listen_kind kind)
{
    return kind == LISTEN_SHARD ? stat_read(&session->subscriptions[LISTEN_SHARD])
                                : stat_read(&session->subscriptions[LISTEN_CHANNEL]) +
                                      stat_read(&session->subscriptions[LISTEN_PATTERN]);
}
