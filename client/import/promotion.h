/*
 * A switch pauses only the source's primaries. If a replica were promoted afterwards, it would take
 * writes that Torc lacks. This module checks that no automatic failover can do that. One thread.
 *
 * - Sentinel fails over from a paused primary: its PUBLISH is paused, and its PING waits behind it.
 * - Redis Cluster fails over when the operator stops the primary after the switch.
 *
 * Pausing the replicas too would not do: Sentinel could promote one in the middle of the switch.
 */
#ifndef TORC_CLIENT_IMPORT_PROMOTION_H
#define TORC_CLIENT_IMPORT_PROMOTION_H

#include "client/import/source.h"

/* `info` is the reply of the shard's primary to INFO replication. TORC_ESTALE: a replica can be
 * promoted, or that cannot be ruled out; the job's failure says what to change. Only reads. */
int promotion_rule_out(struct source *source, size_t shard, const redisReply *info) TORC_MUST_USE;

#endif
