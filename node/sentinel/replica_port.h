/*
 * The replica port, for clients that are set up to read from replicas. It is a client port that
 * calls itself a replica and refuses writes. So it answers reads of any key, and never with stale
 * data. Clients learn of these ports from SENTINEL REPLICAS, from INFO and ROLE at the client port,
 * and from CLUSTER SLOTS, SHARDS and NODES (control/commands/cluster_text.h).
 *
 * A script may run at another node, so its writes are refused there: see scripts/called_script.c.
 */
#ifndef TORC_NODE_SENTINEL_REPLICA_PORT_H
#define TORC_NODE_SENTINEL_REPLICA_PORT_H

#include "node/commands/call.h"
#include "node/core/hooks/session_filter.h"

/* Any thread. What ROLE replies, and the first lines of INFO replication, at any port except the
 * Sentinel port. */
void replica_port_reply_role(struct call *call);
void replica_port_write_role(struct buf *out, const struct call *call);

/* Refuses writes at the replica port. */
extern const struct session_filter replica_port_filter;

#endif
