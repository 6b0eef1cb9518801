/*
 * Sends the effects of commands to a slot's members, and collects the acknowledgements that a reply
 * must wait for. The caller holds the slot's lock, and this node serves the slot.
 */
#ifndef TORC_NODE_REPLICAS_PUBLISH_H
#define TORC_NODE_REPLICAS_PUBLISH_H

#include "base/bytes.h"
#include "node/core/slot.h"
#include "node/core/streams.h"

#include <stddef.h>

struct call;
struct effects;
struct write_name;
struct worker;

/* Numbers `effects` (RESP commands) and sends them to the members. `keys`: the keys that may have
 * changed; NULL: any key may have. */
void slot_publish(struct worker *worker, struct slot *slot, struct bytes effects,
                  const struct bytes *keys, size_t key_count);
/* The same for a write that may have a name (NULL = none). Members keep the name together with the
 * reply. */
void slot_publish_named(struct worker *worker, struct slot *slot, const struct effects *effects,
                        const struct bytes *keys, size_t key_count,
                        const struct write_name *write_name, struct bytes reply);
/* Adds to `acks` everything that a reply about this slot must wait for. */
void slot_collect_acks(const struct worker *worker, const struct slot *slot, struct ack_set *acks);

/* The same, also with --acks primary: for what other slots rest on. */
void slot_collect_all_acks(const struct slot *slot, struct ack_set *acks);

/* Call it after effects that may have had keyspace events. These wait as a reply about the slot
 * does: see pubsub/events.h. */
void slot_guard_events(struct worker *worker, const struct slot *slot);

/* For a command that locks many slots one by one (FLUSHALL): publishes its effect on this slot, and
 * makes its reply wait for the members, as for any write. call->keys says in which database; NULL =
 * 0. */
void slot_replicate(struct call *call, struct slot *slot, size_t argc, const struct bytes *argv);

#endif
