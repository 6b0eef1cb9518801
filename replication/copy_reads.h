/*
 * Linearizable reads at replicas (after CRAQ: Terrace and Freedman 2009). A replica's copy is
 * *readable* while all its data is committed, and no write can be acknowledged without the replica.
 * Only the primary knows that, and tells the replica. See "Why a replica may answer a read" in
 * docs/internals/proof.md. Pure; the caller holds the slot's lock.
 *
 *      becomes readable   by an effect that waits for this replica alone; or by OP_READS
 *      ceases to be       by any other effect; by OP_READS; by a view with another primary
 *
 * A view may take a slot from a replica that still has its lease. Replies then wait until this
 * *former owner* has acknowledged that it has stopped serving reads.
 *
 * A read at a replica is ordered before the writes that are still in flight to it. So a write whose
 * result depends on the time must not read the clock until the replicas have stopped serving reads.
 * The one exception is a long TTL, which may begin before such a read.
 */
#ifndef TORC_REPLICATION_COPY_READS_H
#define TORC_REPLICATION_COPY_READS_H

#include "replication/copy.h"

/* Primary: true if an effect is committed as soon as the only member has applied it. Any new thing
 * that replies wait for must make this false. */
static inline bool copy_commits_at_replica(const struct copy *copy)
{
    return copy->member_count == 1 && copy->former_count == 0 && copy->disk == NULL;
}

/* Primary: call it when a replica has forwarded a read. From now on replicas may become readable,
 * unless a transaction has the exclusive lock. */
void copy_share_reads(struct copy *copy, const struct copy_host *host);
/* Primary: tells the replicas to stop serving reads. False: a replica may still serve them; call
 * again after the next acknowledgements. */
bool copy_recall_reads(struct copy *copy, const struct copy_host *host);

/* Primary: true if that peer has a copy which could be readable, and has not been told so. */
bool copy_may_allow_reads(struct copy *copy, uint16_t peer);
/* Tells the peer that it may serve reads. The caller has checked that the slot has no
 * unacknowledged write. No reply waits for this operation. */
void copy_allow_reads(struct copy *copy, const struct copy_host *host, uint16_t peer);

#endif
