/*
 * The sink for effects. Every effect on a slot's data passes copy_sink, in the order of its number,
 * and the sink feeds the readers. These are the members, the history and the disk. A new reader
 * goes into copy_sink, and into copy_has_readers. Pure; the caller holds the slot's lock.
 *
 *      a command, expiry, eviction ─► copy_publish ─┐
 *      a step of a transaction ─────────────────────┼─► copy_sink ─► members, history, disk
 *      an effect that a follower has applied ───────┘
 *
 * A refill is no effect: it replaces the whole copy, and its number.
 */
#ifndef TORC_REPLICATION_COPY_SINK_H
#define TORC_REPLICATION_COPY_SINK_H

#include "replication/copy.h"

/* False if nobody reads the effects that are made here. Then they need not be written down, and no
 * reply waits for anybody. */
static inline bool copy_has_readers(const struct copy *copy)
{
    return (copy->member_count | copy->former_count | copy->has_history | copy->is_logged) != 0;
}

/* Numbers the effects of a command that was executed here, and passes them to the sink. */
void copy_publish(struct copy *copy, const struct copy_host *host, const struct effects *effects);

/* Does all that copy_publish would do if there are no readers and the write has no name. False:
 * that is not so, and nothing was done. */
static inline bool copy_publish_unread(struct copy *copy, const struct write_name *write_name)
{
    if (copy_has_readers(copy) || write_name != NULL) {
        return false;
    }
    copy->sequence++;
    copy->effect_epoch = copy->epoch;
    return true;
}

#endif
