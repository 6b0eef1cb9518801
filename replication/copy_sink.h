/*
 * The one place through which every effect on a slot passes, in sequence order. copy_sink hands
 * each effect to its *readers*: the members, the history and the disk. A new reader must be added
 * to copy_sink and to copy_has_readers. Pure; the caller holds the slot's lock.
 *
 *      a command, expiry, eviction ─► copy_publish ─┐
 *      a step of a transaction ─────────────────────┼─► copy_sink ─► members, history, disk
 *      an effect that a follower has applied ───────┘
 *
 * A refill is not an effect: it replaces the whole copy, and its sequence number.
 */
#ifndef TORC_REPLICATION_COPY_SINK_H
#define TORC_REPLICATION_COPY_SINK_H

#include "replication/copy.h"

/* False if the slot's effects have no reader. Then commands need not encode their effects, and
 * replies wait for no acknowledgement. */
static inline bool copy_has_readers(const struct copy *copy)
{
    return (copy->member_count | copy->former_count | copy->has_history | copy->is_logged) != 0;
}

/* Numbers the effects of a command that was executed here, and passes them to the sink. */
void copy_publish(struct copy *copy, const struct copy_host *host, const struct effects *effects);

/* Lets reads of these keys wait for all earlier effects of the slot, as if the last effect had
 * changed them. Only `keys`, `key_count` and `hash` count. */
void copy_hold_reads(struct copy *copy, const struct copy_host *host,
                     const struct effects *effects);

/* The fast path of copy_publish, for a write without a request ID in a slot without readers. False:
 * it does not apply, and nothing was done. */
static inline bool copy_publish_unread(struct copy *copy, const struct request_id *request_id)
{
    if (copy_has_readers(copy) || request_id != NULL) {
        return false;
    }
    copy->sequence++;
    copy->effect_epoch = copy->epoch;
    return true;
}

#endif
