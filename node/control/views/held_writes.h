/*
 * Finds the peers that hold up this node's writes, for its report to the voters. Control thread.
 *
 * It *accuses* a peer that acknowledges nothing, or has no memory for a refill. Of a peer that is
 * only slow it says that writes wait; the probes (health/prober.h) show whose fault that is.
 */
#ifndef TORC_NODE_CONTROL_VIEWS_HELD_WRITES_H
#define TORC_NODE_CONTROL_VIEWS_HELD_WRITES_H

#include "base/limits.h"
#include "ring/membership/probes.h"

#include <stdbool.h>
#include <stdint.h>

struct control_thread;
struct prober;
struct replica_stream;
struct takeover_driver;

#define ACCUSED_MAX 32
#define FINDINGS_MAX (PROBE_TARGETS_MAX + 2)

/* What this node has seen of its streams to a peer. Times are monotonic. */
struct peer_progress {
    uint64_t heard;            /* how much the peer has acknowledged and answered, */
    uint64_t since_ms;         /* and since when that has not grown */
    uint64_t refuses_since_ms; /* it refuses refills for lack of memory; 0 = it does not */
    uint64_t awaited_ms;       /* when a reply or a takeover last waited for it */
    /* A position in one of the streams that is not acknowledged yet, and since when it is there. */
    const struct replica_stream *marked; /* NULL = none */
    uint64_t mark, marked_ms;
};

struct held_writes {
    struct control_thread *thread;
    const struct takeover_driver *takeover;
    struct prober *prober;
    uint64_t look_at_ms;

    /* The results: see struct quorum_report. */
    struct node_id accused[ACCUSED_MAX];
    size_t accused_count, certain_count;
    struct probe_finding findings[FINDINGS_MAX];
    size_t finding_count;

    struct peer_progress progress[NODES_MAX]; /* by the peer's index */
};

/* Renews the results, if that is due. */
void held_writes_update(struct held_writes *held, uint64_t now_ms);

#endif
