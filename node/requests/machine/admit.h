/*
 * May a request go on now? Clients' requests, their parts, those of other nodes and those that were
 * held all ask here. Only the order on a connection comes before: see order.h. One thread: the
 * worker.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_ADMIT_H
#define TORC_NODE_REQUESTS_MACHINE_ADMIT_H

#include "node/core/worker.h"
#include "node/requests/execute/execute.h"
#include "node/requests/execute/group_search.h"
#include "node/requests/machine/pause.h"
#include "node/requests/machine/request.h"

/* What a request has to wait for before it is executed or forwarded. `is_first`: its client waits
 * for nothing before it. */
static inline enum wait_reason admit(const struct worker *worker, const struct command *command,
                                     uint16_t slot, bool is_first)
{
    if ((command->flags & COMMAND_WRITE) != 0 && pause_left_ms(worker->node, true) > 0 &&
        (slot != FRAME_NO_SLOT || command_is_node_wide(command))) {
        return WAIT_PAUSE;
    }
    if (slot == FRAME_NO_SLOT) {
        return WAIT_NOTHING;
    }
    if (worker_has_held(worker, slot) && !(is_first && pause_spares(worker->node, command))) {
        return WAIT_EARLIER;
    }
    return WAIT_NOTHING;
}

/* A slot keeps the order of all its requests, which is more than clients are promised. But a
 * transaction may take long, and so may those that wait for it. So a request passes the
 * transactions of other clients, and a read also their held requests. */
static inline bool may_pass_others(const struct request *request)
{
    return !request_client_waits(request);
}

/* True if the request must stay behind earlier ones for its slot that are under way. */
static inline bool is_behind(const struct request *request)
{
    const struct worker *worker = request->worker;
    return worker_is_behind(worker, request->slot) &&
           !(worker->routes[request->slot].sent == worker->coordinated[request->slot] &&
             may_pass_others(request) && node_may_use(worker->node, FEATURE_CLIENT_IN_ID));
}

/* True if this node's part of a command for all nodes would lack slots that it is taking over,
 * or would meet keys that are in two slots. */
static inline bool lacks_slots(const struct worker *worker, const struct command *command,
                               const struct bytes *argv, size_t argc)
{
    const struct key_groups *groups = node_groups(worker->node);
    return command_is_node_wide(command) &&
           (atomic_load(&worker->node->unserved_slots) > 0 ||
            (key_groups_double_keys(groups) &&
             group_search_meets_moving_keys(groups, command, argv, argc)));
}

/* True if another node leads the slot, so that a look at it would be in vain. */
static inline bool is_for_other_node(const struct worker *worker, const struct command *command,
                                     uint16_t slot)
{
    return worker_known_leader(worker, slot) != PEER_NONE &&
           !(worker->routes[slot].has_copy && (command->flags & COMMAND_READONLY) != 0);
}

/* True if the request need not stay behind those of other clients that are on their way to the
 * slot's leader. Replicas answer reads all the time, and a hot slot always has some on their way.
 */
static inline bool may_pass_forwarded(const struct execution *execution, bool is_first)
{
    const struct session *session = execution->session;
    if (session->access != ACCESS_ANY) {
        return is_first && session->access == ACCESS_DIRECT;
    }
    return (execution->command->flags & COMMAND_READONLY) != 0 &&
           (is_first || (session->queued_slots >> execution->slot % 64 & 1) == 0);
}

/* Executes a request that has just come, if nothing stands before it. Unless that returns EXECUTED,
 * the caller makes a `struct request` of it. */
static inline __attribute__((always_inline)) enum executed
execute_at_once(struct worker *worker, const struct execution *execution, bool is_first)
{
    const struct command *command = execution->command;
    if (execution->slot == FRAME_NO_SLOT) {
        return (command->flags & COMMAND_LONG) != 0 ||
                       lacks_slots(worker, command, execution->argv, execution->argc) ||
                       admit(worker, command, FRAME_NO_SLOT, is_first) != WAIT_NOTHING
                   ? EXECUTE_ELSEWHERE
                   : execute_local(worker, execution);
    }
    if (admit(worker, command, execution->slot, is_first) != WAIT_NOTHING ||
        (worker_is_behind(worker, execution->slot) && !may_pass_forwarded(execution, is_first))) {
        return EXECUTE_ELSEWHERE;
    }
    return execute_in_slot(worker, execution);
}

#endif
