#include "node/requests/client/drain.h"

#include "node/core/worker.h"
#include "node/requests/client/lingering_close.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/client_hold.h"
#include "node/requests/machine/connection.h"

/* True if the client awaits a reply that comes within the request timeout. CLIENT PAUSE and
 * commands such as WAITAOF have no such limit. */
static bool awaits_reply(const struct connection *connection)
{
    const bool is_paused = connection->session.held_requests > (connection->hold != HOLD_NONE);
    return connection->unfinished != NULL && connection->unfinished->wait != WAIT_NODE &&
           !is_paused;
}

void drain_clients(struct worker *worker)
{
    enum drained drained = worker->connections == NULL && lingering_close_has_delivered(worker)
                               ? DRAINED_ALL
                               : DRAINED_REQUESTS;
    for (struct connection *at = worker->connections; at != NULL; at = at->next) {
        if (at->queued.queue != NULL && !at->session.halted) {
            drained = DRAINED_NOTHING; /* it gets one more turn */
            continue;
        }
        session_end(&at->session);
        connection_want_flush(at); /* which closes the connection after its last reply */
        if (at->blocked != NULL && at->blocked->blocked != NULL) {
            blocking_end_early(at->blocked, UNBLOCK_SILENTLY);
        }
        if (awaits_reply(at)) {
            drained = DRAINED_NOTHING;
        }
    }
    atomic_store(&worker->drained, drained);
}
