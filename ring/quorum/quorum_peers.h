/*
 * What this node's quorum (quorum.h) has heard from each other node, except for their leases (see
 * lease.h). Internal to the quorum.
 */
#ifndef TORC_RING_QUORUM_PEERS_H
#define TORC_RING_QUORUM_PEERS_H

#include "ring/quorum/quorum_message.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* How often one run of a node was down or set aside, by the views that this node has seen. */
struct strikes {
    uint64_t incarnation;
    unsigned count;
    uint64_t changed_ms;    /* when it last went out, or came back */
    uint64_t first_down_ms; /* 0 = it was not down yet */
};

struct quorum_peer {
    struct node_id id;
    uint64_t incarnation;
    uint64_t latest_run;    /* the highest incarnation that a message of it had: see is_outlived */
    uint64_t down_since_ms; /* when this node first saw it down; 0 = it is not down */
    bool knows_options;     /* see member_state; gossip forgets a dead node after a minute */
    uint32_t weight_on_return; /* likewise */
    struct strikes strikes;
    uint64_t unwell_ms, heard_by_most_ms; /* when this voter last found it so */

    /* from its last lease request: see quorum_wire */
    struct node_report report;
    uint64_t silent_ms; /* when it came; 0 = never */
    uint64_t silent_epoch;
    size_t silent_count;
    struct node_id silent[QUORUM_SILENT_MAX];
    size_t finding_count;
    struct probe_finding findings[QUORUM_FINDINGS_MAX];
    struct set_aside_policy policy;

    /* from its last QUORUM_REPORT */
    uint64_t report_ms; /* when it came; 0 = never */
    uint64_t report_epoch;
    uint8_t *ready; /* bitmap of slots that may move; owned; NULL = none */
    size_t slow_count;
    struct node_id slow[QUORUM_SLOW_MAX]; /* replicas that hold up its writes */
    size_t certain_count;
    uint64_t accuses_since_ms; /* its reports have had accusations since then */
};

struct quorum_peers {
    struct quorum_peer **items; /* sorted by id */
    size_t count;
    size_t capacity;
};

void quorum_peers_deinit(struct quorum_peers *peers);
/* Forgets the nodes that are not in the view. */
void quorum_peers_keep_members(struct quorum_peers *peers, const struct view *view);
/* NULL if nothing was heard from it. */
struct quorum_peer *quorum_peers_find(const struct quorum_peers *peers, const struct node_id *id);
/* Returns the node's entry, and adds one if there is none; NULL without memory. If `incarnation` is
 * newer, what the older one said is forgotten. */
struct quorum_peer *quorum_peers_get(struct quorum_peers *peers, const struct node_id *id,
                                     uint64_t incarnation);
/* True if the id is in the list `silent` of that node. */
bool quorum_peer_calls_silent(const struct quorum_peer *peer, const struct node_id *id);

#endif
