#include "node/requests/machine/withdrawal.h"

#include "node/bus/links.h"
#include "node/core/worker.h"
#include "node/requests/machine/abandon.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/long_command.h"
#include "node/requests/machine/requester.h"

/* Cancels the newest write first, so that no write is executed after an earlier one was dropped. A
 * large write travels in parts, which its cancel could overtake. So it stays, with all before it.
 */
static struct told_peers cancel_writes(struct worker *worker, const struct request *newest)
{
    struct told_peers peers = {0};
    for (const struct request *at = newest; at != NULL && !request_is_large(buf_size(&at->text));
         at = at->previous) {
        link_cancel(links_get(worker->links, at->target_sent), &at->link_request);
        peers.is_told[at->target_sent] = true;
    }
    return peers;
}

/* A write over several slots that has begun is finished. So are the requests before it, or one of
 * its slots would execute a write after it has dropped an earlier one. */
static struct request *first_to_withdraw(const struct connection *connection)
{
    struct request *first = connection->unfinished;
    for (const struct request *at = first; at != NULL; at = at->next) {
        if (at->has_begun_part && (at->command->flags & COMMAND_WRITE) != 0) {
            first = at->next;
        }
    }
    return first;
}

struct told_peers withdraw_requests(struct connection *connection)
{
    /* Linked by `previous`, which a client's queue does not use. */
    struct request *forwarded = NULL;
    for (struct request *at = first_to_withdraw(connection); at != NULL; at = at->next) {
        struct request *sent = at->requester->withdraw != NULL ? at->requester->withdraw(at) : at;
        const bool is_listed = sent == forwarded; /* it carries the previous request too */
        at->is_withdrawn = sent->is_withdrawn = true;
        request_abandon(sent);
        if (sent->blocked == NULL && sent->wait == WAIT_PEER &&
            (sent->command->flags & COMMAND_WRITE) != 0 && !is_listed) {
            sent->previous = forwarded;
            forwarded = sent;
        }
    }
    return cancel_writes(connection->worker, forwarded);
}
