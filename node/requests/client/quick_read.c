#include "node/requests/client/quick_read.h"

#include "base/connection_terms.h"
#include "node/core/hooks/session_filter.h"
#include "node/core/worker.h"
#include "node/requests/machine/admit.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/keys_by_slot.h"
#include "node/requests/machine/moving_keys.h"

/* True if one execution in the slot of the first key is all that the read needs. */
static bool needs_only_its_slot(const struct connection *connection,
                                const struct execution *execution)
{
    const struct command *command = execution->command;
    return (command->route == ROUTE_SLOT || command->route == ROUTE_SPLIT) &&
           (command->flags & (COMMAND_LONG | COMMAND_KEY_PATTERNS)) == 0 &&
           connection->large_request.size == 0 &&
           (command->first_key == command->last_key ||
            keys_in_one_slot(connection->worker->groups.now, command, execution->argv,
                             execution->argc, execution->slot));
}

enum executed quick_read_execute(struct connection *connection, struct execution *execution)
{
    struct worker *worker = connection->worker;
    const bool is_moving = TORC_UNLIKELY(worker->groups.is_changing) &&
                           moving_keys_hold(connection, execution->sent) != HOLD_NONE;
    if (is_moving || execution->deferred || !needs_only_its_slot(connection, execution)) {
        return EXECUTE_ELSEWHERE;
    }
    execution->refuses_waits = true;
    return execute_at_once(worker, execution, connection->first == NULL);
}

void quick_read_refuse(struct connection *connection, const struct execution *execution)
{
    struct worker *worker = connection->worker;
    buf_append_text(&worker->reply_buffer.bytes, "-" WOULD_WAIT_ERROR "\r\n");
    filters_sent_back(worker->node, &connection->session, execution->sent);
    stat_add(&worker->stats.wouldwait_replies, 1);
}
