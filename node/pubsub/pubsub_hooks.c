/* While a RESP2 client is subscribed, it may send hardly any other command, because it could not
 * tell replies from messages. */
#include "node/pubsub/pubsub_hooks.h"

#include "node/commands/command.h"
#include "node/core/hooks/session_filter.h"
#include "node/pubsub/subscriptions.h"
#include "node/requests/client/dispatch.h"
#include "node/requests/machine/connection.h"

static enum filtered before(struct connection *connection, const struct prepared *prepared,
                            struct reply_writer *writer)
{
    const struct session *session = &connection->session;
    if (!session_is_subscribed(session) || session->protocol != 2 || !prepared_is_valid(prepared) ||
        (prepared->command->flags & COMMAND_SUBSCRIBED) != 0) {
        return FILTER_PASS;
    }
    reply_error(writer,
                "ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / "
                "RESET are allowed in this context",
                prepared->command->name);
    return FILTER_ANSWERED;
}

static void ended(struct node *node, struct session *session)
{
    (void)node;
    if (session->access != ACCESS_BUS && session_is_subscribed(session)) {
        subscriptions_end((void *)((char *)session - offsetof(struct connection, session)));
    }
}

const struct session_filter pubsub_filter = {
    .before = before, .review = subscriptions_are_permitted, .ended = ended};
