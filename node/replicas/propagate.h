/*
 * Replicates a command's effects (through replication/copy_sink.h), and collects the
 * acknowledgements that its reply must wait for. This is not pub/sub. The caller holds the slot's
 * lock, and this node serves the slot.
 */
#ifndef TORC_NODE_REPLICAS_PROPAGATE_H
#define TORC_NODE_REPLICAS_PROPAGATE_H

#include "base/bytes.h"
#include "node/core/slot.h"
#include "node/core/streams.h"
#include "node/core/worker.h"
#include "replication/copy_sink.h"

#include <stddef.h>

struct call;

/* Where a call in this slot writes its effects; NULL if nobody reads them. */
static inline struct buf *slot_effects_buffer(struct worker *worker, const struct slot *slot)
{
    return copy_has_readers(&slot->copy) ? &worker->effects : NULL;
}

/* Replicates the effects in slot_effects_buffer, empties the buffer, and calls slot_guard_events.
 * The caller fills *effects, except for `text`. If the buffer lacked memory, the process stops,
 * because the copies would differ. */
void slot_publish(struct worker *worker, struct slot *slot, struct effects *effects);

/* Replicates the outcome of an idempotent write that has changed nothing. Without the outcome, a
 * retry would execute after later writes of the same client. `reply` is empty if it is not known.
 * No reply has to wait for this, because a member that lacks the outcome also lacks those later
 * writes. */
void slot_publish_unchanged(struct worker *worker, struct slot *slot,
                            const struct request_id *request_id, struct bytes reply);

/* Adds to `acks` everything that a reply about this slot must wait for. */
void slot_collect_acks(const struct worker *worker, const struct slot *slot, struct ack_set *acks);

/* Like slot_collect_acks, for a read of one key that has changed nothing. The reply waits only for
 * the last write of that key. `hash` is the key's key_hash. */
void slot_collect_key_acks(const struct worker *worker, const struct slot *slot, uint64_t hash,
                           struct ack_set *acks);
/* True if no reply about this slot has to wait for an acknowledgement. */
bool slot_is_acknowledged(const struct slot *slot);

/* Like slot_collect_acks, but even with --acks primary. For replies on which other slots depend,
 * such as votes. */
void slot_collect_all_acks(const struct slot *slot, struct ack_set *acks);
/* Like slot_collect_all_acks, without this node's own disk. */
void slot_collect_member_acks(const struct slot *slot, struct ack_set *acks);

/* Makes pending keyspace events wait for the same acknowledgements as a reply about the slot: see
 * pubsub/events.h. Call it after effects that may have raised events. */
void slot_guard_events(struct worker *worker, const struct slot *slot);

/* For a command that locks many slots one by one (FLUSHALL): publishes its effect on this slot, and
 * makes its reply wait for the members, as for any write. call->keys says in which database; NULL =
 * 0. */
void slot_replicate(struct call *call, struct slot *slot, size_t argc, const struct bytes *argv);

#endif
