/*
 * What the verbs import, compare and export share: the job, the connections to both sides, and the
 * line of progress. Not pure; one thread.
 */
#ifndef TORC_CLIENT_RING_TRANSFER_H
#define TORC_CLIENT_RING_TRANSFER_H

#include "client/import/follow.h"
#include "client/ring/model/kept_fit.h"
#include "client/ring/shared/session.h"

/* The sums of all nodes, with the copies of replicas. */
struct indexing {
    uint64_t entries, indexed_keys, pending_keys, pending_slots;
};

/* How many keys a node has evicted since it started. */
struct evictions {
    bool is_known;
    uint64_t all;
    uint64_t for_room;     /* not at a tenant's limit */
    uint64_t of_receivers; /* keys of the tenants that the import may write to */
};

struct transfer {
    struct session *session;
    struct job job;
    struct credentials credentials; /* for the cluster, not the source */
    struct target *target;
    struct tally tally;   /* counts the cluster's replies */
    struct source source; /* closed if a file is imported */
    struct follower follower;
    bool following;    /* the progress line shows the replication lag */
    uint64_t shown_ms; /* when the progress was last shown */
    uint64_t begun_ms;
    const struct view *watched;    /* retained; NULL = the cluster is not watched */
    struct evictions *evicted;     /* for each node of `watched`, at the last check */
    uint64_t evicted_keys;         /* by all nodes while they were watched */
    const struct tenants *tenants; /* borrowed; may be NULL */
    uint64_t untouched_tenants;    /* a bit for the id of each one that gets no key */
    struct indexing indexing;      /* at the last check */
    bool acks_early;               /* a node runs with --acks primary */
};

/* Blocks signals (job_hold_signals), and connects to the cluster and, for a URL, to the source.
 * Prints a message unless it returns EXIT_WELL. Call transfer_deinit in any case. */
enum exit_code transfer_init(struct transfer *transfer, struct session *session);
void transfer_deinit(struct transfer *transfer);

/* The results are INFINITY if no node that answers has a limit. */
struct cluster_memory {
    const uint64_t *slot_bytes; /* set by the caller: how the keys are spread; NULL = evenly */
    uint64_t flash_bytes;       /* set by the caller: of the values that may move to flash */
    /* How many bytes of keys fit, with one copy each, until the first node is full: if the cluster
     * were empty, and now. */
    double empty_bytes, free_bytes;
    double node_bytes; /* what the smallest node that gets keys can hold */
    /* Set by the caller, or NULL. It has NODES_MAX entries, and gets one for each node of the
     * session's view. */
    struct node_room *rooms;
};

/* From the first call on, the job fails if a slot loses its data. Without --allow-eviction it also
 * fails if a node evicts keys, except at the limit of an untouched tenant. `memory` may be NULL. */
int transfer_watch(struct transfer *transfer, struct cluster_memory *memory) TORC_MUST_USE;
/* Watches until the indexes have caught up with the writes so far, since they need memory too.
 * Fails if they stand still. */
int transfer_await_indexes(struct transfer *transfer) TORC_MUST_USE;
void transfer_stop_watching(struct transfer *transfer);
/* Asks for the newest view, and gives it to the target. Only while the cluster is not watched. */
void transfer_refresh_view(struct transfer *transfer);

/* Prints to standard output, replacing the progress line. */
void transfer_say(struct transfer *transfer, const char *format, ...) TORC_PRINTF(2, 3);
/* Like transfer_say, for a buffer, which is freed. */
void transfer_print(struct transfer *transfer, struct buf *text);
/* The same to standard error. */
void transfer_warn(struct transfer *transfer, struct buf *text);
/* Clears the job's failure and pending signals, so that cleaning up can begin. */
void transfer_forget_failure(struct transfer *transfer);
/* Prints the job's failure, and clears it. Returns `code`, or EXIT_UNFINISHED after Ctrl-C. */
enum exit_code transfer_fail(struct transfer *transfer, enum exit_code code);

/* Compares, and prints the result. *equal is set if it returns 0. */
int transfer_compare(struct transfer *transfer, bool *equal) TORC_MUST_USE;

#endif
