/*
 * Decides whether a replica may answer a read instead of forwarding it. Slot lock held.
 *
 * On the client port it may if the read stays linearizable: see replication/copy_reads.h. The call
 * then works as in a locked slot (locked_read.h): it changes nothing, and sets *must_wait if only
 * the primary can answer. As at a primary, the reply needs the lease.
 */
#ifndef TORC_NODE_REQUESTS_EXECUTE_REPLICA_READ_H
#define TORC_NODE_REQUESTS_EXECUTE_REPLICA_READ_H

#include "node/commands/command.h"
#include "node/core/node.h"
#include "node/core/slot.h"
#include "node/requests/execute/command_to_execute.h"

#include <stdbool.h>

struct peer;
struct worker;

/* Keys expire by their primary's clock. A replica forwards reads of keys that expire within this
 * margin, which exceeds the clock difference at which nodes log a warning. */
#define REPLICA_EXPIRY_MARGIN_MS 2000

static inline bool replica_reads_are_on(const struct node *node)
{
    return atomic_load_explicit(&node->config.replica_reads, memory_order_relaxed) != 0;
}

/* True for the commands that a replica may execute for a primary, also inside a script. */
static inline bool command_suits_replica(const struct command *command)
{
    const unsigned flags = command->flags;
    const unsigned barred = COMMAND_AT_PRIMARY | COMMAND_BLOCKING | COMMAND_KEY_PATTERNS |
                            ((flags & COMMAND_SCRIPT) != 0 ? 0 : COMMAND_INTERNAL);
    return (flags & (COMMAND_READONLY | barred)) == COMMAND_READONLY;
}

/* True if a client's command may be sent to a replica on another node: see machine/zone_read.h. */
bool replica_may_be_asked(const struct worker *worker, const struct session *session,
                          const struct command *command);
/* True if the command may be tried at this replica. Each key must still pass copy_may_read. */
bool replica_may_read(const struct worker *worker, const struct slot *slot,
                      const struct execution *execution);
/* True if the client accepts stale replies: it is on the direct port, and has sent READONLY. */
bool replica_may_read_stale(const struct slot *slot, const struct execution *execution);

/* At the primary: revokes the replicas' permission to answer reads, before an operation whose
 * result may depend on the time (copy_reads.h). False: the operation must wait for the replicas,
 * and the workers will retry it. Slot lock held. */
bool replica_recall_reads(struct worker *thread, struct slot *slot);
/* Calls replica_recall_reads if the command is a write that may depend on the time. A write of one
 * key is exempt if it only begins a TTL that is longer than the margin. */
bool replica_recall_for(struct worker *thread, struct slot *slot,
                        const struct execution *execution);

/* At the primary, after a read that `peer` has forwarded: allows that peer to answer further reads
 * if it is a replica, or else a replica in its zone. No slot lock may be held. */
void replica_allow_reads(struct worker *worker, uint16_t slot, const struct peer *peer);

#endif
