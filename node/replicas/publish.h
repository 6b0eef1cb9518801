/*
 * The node's side of the sink for effects (replication/copy_sink.h), and the acknowledgements that
 * a reply must wait for. The caller holds the slot's lock, and this node serves the slot.
 */
#ifndef TORC_NODE_REPLICAS_PUBLISH_H
#define TORC_NODE_REPLICAS_PUBLISH_H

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

/* Publishes what was written to that buffer, empties it, and guards the keyspace events. The caller
 * fills *effects, except for its text. If the buffer lacked memory, the process stops: the copies
 * would differ. */
void slot_publish(struct worker *worker, struct slot *slot, struct effects *effects);

/* Publishes the outcome of a named write that has changed nothing. Executed again, it would come
 * after later writes of its client. `reply` is empty if it is not known. No reply has to wait for
 * this: a member that lacks it also lacks those writes. */
void slot_publish_unchanged(struct worker *worker, struct slot *slot,
                            const struct write_name *write_name, struct bytes reply);

/* Adds to `acks` everything that a reply about this slot must wait for. */
void slot_collect_acks(const struct worker *worker, const struct slot *slot, struct ack_set *acks);

/* The same for a read of one key that has changed nothing. It waits only for the last write of that
 * key. `hash`: key_hash. */
void slot_collect_key_acks(const struct worker *worker, const struct slot *slot, uint64_t hash,
                           struct ack_set *acks);
/* True if no reply about this slot has to wait for an acknowledgement. */
bool slot_is_acknowledged(const struct slot *slot);

/* As slot_collect_acks, also with --acks primary: for what other slots rest on. */
void slot_collect_all_acks(const struct slot *slot, struct ack_set *acks);
/* The same without this node's own disk. */
void slot_collect_member_acks(const struct slot *slot, struct ack_set *acks);

/* Call it after effects that may have had keyspace events. These wait as a reply about the slot
 * does: see pubsub/events.h. */
void slot_guard_events(struct worker *worker, const struct slot *slot);

/* For a command that locks many slots one by one (FLUSHALL): publishes its effect on this slot, and
 * makes its reply wait for the members, as for any write. call->keys says in which database; NULL =
 * 0. */
void slot_replicate(struct call *call, struct slot *slot, size_t argc, const struct bytes *argv);

#endif
