/*
 * Acts as a replica of each shard of a source: fetches the snapshots, and applies the replication
 * streams to the cluster. It also pauses the source's writes for a *switch*, in which the
 * applications move over to Torc. One thread, besides those of sync.h.
 */
#ifndef TORC_CLIENT_IMPORT_FOLLOW_H
#define TORC_CLIENT_IMPORT_FOLLOW_H

#include "client/import/source.h"

#define FOLLOW_PAUSE_LEASE_S 30 /* how long the pause outlasts this program if it is killed */
#define FOLLOW_PAUSE_FINAL_H 24 /* how long the pause lasts after a successful switch */

struct feed;

/* Zeroed = nothing is started. */
struct follower {
    struct source *source;
    struct feed *feeds;    /* by shard */
    struct inputs streams; /* by shard; empty if only snapshots are fetched */
    uint64_t lag_ms;       /* upper bound, from a write's arrival to the cluster's reply */
    uint64_t round_ms;     /* start of the last round that applied all received writes */
    uint64_t checked_ms;   /* when the source's slot owners were last checked */
    size_t stale_keys;     /* see refetch.h */
    bool is_consistent;    /* all commands read so far are applied, and no key is stale */
    bool resuming;         /* a connection is broken, so the lag is unknown */
    bool paused;
};

/* Fetches a snapshot of each shard into the empty *snapshots, which must outlive the follower. With
 * `streams` it keeps receiving the writes that follow. TORC_EUNSUPPORTED: the source forbids
 * PSYNC. */
int follower_start(struct follower *follower, struct source *source, struct inputs *snapshots,
                   bool streams) TORC_MUST_USE;
/* Ends the threads. */
void follower_deinit(struct follower *follower);

/* Prepares the replay of a shard's stream. Call it once for each shard, after copying its
 * snapshot. */
void follower_attach(struct follower *follower, size_t shard, struct pass *pass, uint64_t database);
/* Applies the writes that have arrived, in whole transactions, and waits for the replies. If a node
 * is lost, it waits for the failover, and later rounds refetch the keys that were being written. */
int follower_round(struct follower *follower) TORC_MUST_USE;

/* Fails unless each shard is a primary that can be paused, and that no replica can replace
 * (promotion.h). Changes nothing. */
int follower_check_switch(struct source *source) TORC_MUST_USE;
/* Pauses the source's writes, and applies every write that it accepted before. Call
 * follower_renew_pause every second afterwards. */
int follower_pause(struct follower *follower) TORC_MUST_USE;
int follower_renew_pause(struct follower *follower) TORC_MUST_USE;
/* Extends the pause to FOLLOW_PAUSE_FINAL_H. Fails if the source has taken a write since
 * follower_pause. */
int follower_keep_pause(struct follower *follower) TORC_MUST_USE;
/* Ends the pause, unless follower_keep_pause has succeeded. */
int follower_unpause(struct follower *follower) TORC_MUST_USE;

#endif
