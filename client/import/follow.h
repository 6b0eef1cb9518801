/*
 * Is a replica of each shard of a source: fetches the snapshots, applies the streams, and pauses
 * the source's writes for a switch. One thread, besides those of sync.h.
 */
#ifndef TORC_CLIENT_IMPORT_FOLLOW_H
#define TORC_CLIENT_IMPORT_FOLLOW_H

#include "client/import/source.h"

#define FOLLOW_PAUSE_LEASE_S 30 /* so long the source stays paused if this program is killed */
#define FOLLOW_PAUSE_FINAL_H 24 /* and so long after a switch */

struct feed;

/* Zeroed = nothing is started. */
struct follower {
    struct source *source;
    struct feed *feeds;    /* by shard */
    struct inputs streams; /* the same, if they are wanted */
    uint64_t lag_ms;       /* at most, from the arrival of a write to the cluster's reply */
    uint64_t round_ms;     /* when the last round began that took all that had arrived */
    uint64_t checked_ms;   /* when the source's slots were last looked at */
    size_t stale_keys;     /* see refetch.h */
    bool is_whole;         /* the cluster has all that was read, and no stale key */
    bool resuming;         /* a connection is broken, so the lag is unknown */
    bool paused;
};

/* Adds a snapshot of each shard to the empty *snapshots, which must outlast the follower. With
 * `streams` it goes on receiving. TORC_EUNSUPPORTED: the source forbids PSYNC. */
int follower_start(struct follower *follower, struct source *source, struct inputs *snapshots,
                   bool streams) TORC_MUST_USE;
/* Ends the threads. */
void follower_deinit(struct follower *follower);

/* Once for each shard, when its snapshot is copied. */
void follower_attach(struct follower *follower, size_t shard, struct pass *pass, uint64_t database);
/* Applies what has arrived, in whole transactions, and waits for the replies. If a node
 * is lost, it waits for the failover, and the next rounds mend what was under way. */
int follower_round(struct follower *follower) TORC_MUST_USE;

/* Fails unless each shard is a primary that can be paused, and that no replica can replace
 * (promotion.h). Changes nothing. */
int follower_check_switch(struct source *source) TORC_MUST_USE;
/* Pauses the source's writes, and applies all that it has accepted. Renew the pause each second. */
int follower_pause(struct follower *follower) TORC_MUST_USE;
int follower_renew_pause(struct follower *follower) TORC_MUST_USE;
/* Makes the pause last, and fails if the source has taken a write since follower_pause. */
int follower_keep_pause(struct follower *follower) TORC_MUST_USE;
/* Ends the pause, if there is one that was not kept. */
int follower_unpause(struct follower *follower) TORC_MUST_USE;

#endif
