/*
 * May this node answer a read from a slot that another node leads? Slot lock held.
 *
 * On the client port it does if the read stays linearizable: see replication/copy_reads.h. The call
 * is then like one in a locked slot (locked_read.h): it changes nothing, and sets *must_wait if it
 * meets what only the primary can answer. Its reply needs the lease, as at a primary.
 */
#ifndef TORC_NODE_REQUESTS_EXECUTE_REPLICA_READ_H
#define TORC_NODE_REQUESTS_EXECUTE_REPLICA_READ_H

#include "node/commands/command.h"
#include "node/core/slot.h"
#include "node/requests/execute/command_to_execute.h"

#include <stdbool.h>

struct worker;

/* Keys expire by the clock of their primary. A replica leaves to it those that expire within this
 * time, which is more than clocks may differ without a warning. */
#define REPLICA_EXPIRY_MARGIN_MS 2000

/* True for the commands that a replica may execute for a primary, also inside a script. */
static inline bool command_suits_replica(const struct command *command)
{
    const unsigned flags = command->flags;
    const unsigned barred = COMMAND_AT_PRIMARY | COMMAND_BLOCKING | COMMAND_KEY_PATTERNS |
                            ((flags & COMMAND_SCRIPT) != 0 ? 0 : COMMAND_INTERNAL);
    return (flags & (COMMAND_READONLY | barred)) == COMMAND_READONLY;
}

/* True if the command may be tried here. It has to ask copy_may_read for each key. */
bool replica_may_read(const struct worker *worker, const struct slot *slot,
                      const struct execution *execution);
/* True if the client takes replies that may be outdated: it is on the direct port, and has sent
 * READONLY. */
bool replica_may_read_stale(const struct slot *slot, const struct execution *execution);

/* At the primary, before something whose result may depend on the time: see copy_reads.h. False:
 * it has to wait, and the workers will look again. Slot lock held. */
bool replica_recall_reads(struct worker *thread, struct slot *slot);
/* The same before a command, if it is such a write. */
bool replica_recall_for(struct worker *thread, struct slot *slot,
                        const struct execution *execution);

/* At the primary, after a read that the peer has forwarded: if it is a replica, lets it answer the
 * next ones itself. No slot lock may be held. */
void replica_allow_reads(struct worker *worker, uint16_t slot, uint16_t peer);

#endif
