#include "node/requests/replica_read.h"

#include "node/core/worker.h"
#include "node/replicas/copy_adapter.h"
#include "node/replicas/publish.h"
#include "replication/copy_reads.h"

/* A replica may learn of a change later than the client that caches the key. */
static bool is_tracking(const struct session *session)
{
    return (atomic_load_explicit(&session->modes, memory_order_relaxed) & SESSION_TRACKING) != 0;
}

static bool is_turned_on(const struct node *node)
{
    return atomic_load_explicit(&node->config.replica_reads, memory_order_relaxed) != 0;
}

bool replica_may_read(const struct worker *worker, const struct slot *slot,
                      const struct execution *execution)
{
    const struct node *node = worker->node;
    if (!slot->copy.readable || !is_turned_on(node) || !worker->may_execute || worker->is_helper ||
        execution->session->access != ACCESS_ANY || !command_suits_replica(execution->command) ||
        execution->write_name != NULL || !worker_is_current(worker)) {
        return false;
    }
    /* With BCAST, which reaches every node, a client may read on any of its connections. */
    const bool is_observed =
        is_tracking(execution->session) ||
        atomic_load_explicit(&node->listened_everywhere, memory_order_relaxed) != 0 ||
        (worker->all_events.classes & EVENT_MISS) != 0;
    /* No key moves before every node has seen that it is about to. */
    return !is_observed && node_groups(node) == worker->groups.now && !worker->groups.is_changing;
}

bool replica_may_read_stale(const struct slot *slot, const struct execution *execution)
{
    const struct session *session = execution->session;
    return session != NULL && session->readonly && session->access == ACCESS_DIRECT &&
           !is_tracking(session) && (execution->command->flags & COMMAND_WRITE) == 0 &&
           slot->copy.role == COPY_FOLLOWER && slot->copy.owner && slot->copy.attached &&
           slot->copy.transactions == NULL;
}

void replica_allow_reads(struct worker *worker, uint16_t index, uint16_t peer)
{
    struct slot *slot = &worker->node->slots[index];
    if (is_turned_on(worker->node) && slot_try_lock(slot)) {
        if (copy_may_allow_reads(&slot->copy, peer) && slot_is_acknowledged(slot)) {
            copy_allow_reads(&slot->copy, &worker->adapter->copies, peer);
        }
        slot_unlock(slot);
    }
}
