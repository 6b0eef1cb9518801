/*
 * Linearizable reads at replicas (after CRAQ: Terrace and Freedman 2009). A replica's copy is
 * *readable* while all that it has is committed, and no write can be answered without it. Only the
 * primary knows that, and says so. See "Why a replica may answer a read" in
 * docs/internals/proof.md. Pure; the caller holds the slot's lock.
 *
 *      becomes readable   by an effect that waits for this replica alone; or by OP_READS
 *      ceases to be       by any other effect; by OP_READS; by a view with another primary
 *
 * A view may take a slot from a replica that still has its lease. Replies then wait until this
 * *former owner* has acknowledged that it reads no more.
 *
 * A read at a replica comes before the writes that are still on their way there. So a write whose
 * result depends on the time must not read the clock until the replicas have stopped.
 */
#ifndef TORC_REPLICATION_COPY_READS_H
#define TORC_REPLICATION_COPY_READS_H

#include "replication/copy.h"

/* Primary: true if an effect is committed as soon as the first member has applied it. Whatever else
 * replies wait for must make this false. */
static inline bool copy_commits_at_replica(const struct copy *copy)
{
    return copy->member_count == 1 && copy->former_count == 0 && copy->disk == NULL;
}

/* Primary: a replica has forwarded a read. From now on copies may become readable, unless a
 * transaction that writes has the slot. */
void copy_share_reads(struct copy *copy, const struct copy_host *host);
/* Primary: undoes that. False: a replica may still read; call it again after acknowledgements. */
bool copy_recall_reads(struct copy *copy, const struct copy_host *host);

/* Primary: true if that peer has a copy which could be readable, and has not been told so. */
bool copy_may_allow_reads(struct copy *copy, uint16_t peer);
/* Tells it. The caller has seen that nothing is left which a reply would have to wait for. No reply
 * waits for this. */
void copy_allow_reads(struct copy *copy, const struct copy_host *host, uint16_t peer);

#endif
