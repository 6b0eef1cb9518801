/*
 * One node's part in deciding the cluster's membership. It agrees with the other voters on views
 * (view.h), grants and holds leases (lease.h), and proposes the views that membership.h calls for.
 * Pure: messages, facts and the time go in; messages and views come out. One owner: the control
 * thread, or the simulator.
 *
 *      receive, tick, consider, end_write ─► take messages and the view; begin_write if it must
 *
 * A voter's promises must be on disk before another node hears of them. So the quorum holds each
 * vote back until a write that has it has ended. All else goes on during a write. If the disk fails
 * or hangs, no vote leaves, and the others go on without this voter.
 */
#ifndef TORC_RING_QUORUM_H
#define TORC_RING_QUORUM_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "ring/membership/capacity.h"
#include "ring/membership/membership.h"
#include "ring/membership/probes.h"
#include "ring/node_id.h"
#include "ring/view/view.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Begins every message, and tells datagrams from those of gossip on the same port. */
#define QUORUM_MAGIC "TORQ"

struct quorum;

struct quorum_options {
    struct node_id self;
    uint64_t incarnation;
    uint64_t seed;
    uint16_t level; /* of this software: see ring/feature_level.h */
    /* After a start, a voter with stored votes gives none for so long. If its state directory was
     * copied, the others have heard both processes by then, and heed only the later one. */
    uint32_t vote_wait_ms;
    /* Deliberate mistakes, for the simulator to prove that it sees them. */
    bool break_lease_wait;           /* accepts views without waiting for leases to run out */
    bool break_promise_not_kept;     /* forgets promises and acceptances at a restart */
    bool break_vote_early;           /* a vote leaves before its write */
    bool break_reuse_ballot;         /* an ACCEPT leaves before its ballot is on disk */
    bool break_renew_after_accept;   /* renews the lease of a node that it has voted to depose */
    bool break_renew_for_old_voters; /* renews leases after it has accepted other voters */
    bool break_trust_clocks;         /* counts the whole length of a lease: see lease.h */
    bool break_rise_early;           /* see membership_input */
};

struct quorum_message {
    struct node_id to;
    bool datagram; /* send over UDP: it may be lost, and is repeated. Else over TCP, at most once,
                      in any order */
    struct buf bytes;
};

/* What this node tells the voters about how it carries out the present view. */
struct quorum_report {
    struct node_report node;
    const uint8_t *ready;       /* SLOT_COUNT / 8 bytes; NULL = none: see member_state */
    const struct node_id *slow; /* replicas that hold up writes */
    size_t slow_count;
    size_t
        certain_count; /* so many of them come first, for a disk or for memory: no witness needed */
    const struct probe_finding *findings;
    size_t finding_count;
};

/* NULL without memory. `view`: the first, or the remembered one; retained. `durable`: what
 * quorum_encode gave before the restart, or empty. An invalid `durable` also gives NULL, so call
 * quorum_check_durable first. `now_ms`: of a clock that never jumps and goes on while the machine
 * sleeps. */
struct quorum *quorum_create(const struct quorum_options *options, const struct view *view,
                             struct bytes durable, uint64_t now_ms);
void quorum_destroy(struct quorum *quorum);
/* Checks whether software of that level can read these stored votes. 0, TORC_ECORRUPT,
 * TORC_EVERSION, TORC_ENOMEM. */
int quorum_check_durable(struct bytes durable, uint16_t level) TORC_MUST_USE;

/* True if the stored votes include an accepted view with several nodes, or cannot be decoded. */
bool quorum_has_voted_for_others(struct bytes durable);

/* A message arrived. 0; TORC_ECORRUPT, TORC_EVERSION (also of a view in it that this software
 * cannot read), TORC_EINVAL (another cluster's): refused, and nothing changed; TORC_ENOMEM. */
int quorum_receive(struct quorum *quorum, struct bytes message, uint64_t now_ms) TORC_MUST_USE;
/* Does what is due; call every few milliseconds. */
void quorum_tick(struct quorum *quorum, uint64_t now_ms);
/* If all nodes are up and punctual, and nothing is being decided: the time of the next lease
 * request. No tick is needed before it, unless a message arrives. Otherwise 0. */
uint64_t quorum_calm_until_ms(const struct quorum *quorum);
/* Looks whether another view is called for, and proposes it if that is this node's to do. `facts`
 * sorted by id. */
void quorum_consider(struct quorum *quorum, const struct member_fact *facts, size_t fact_count,
                     uint64_t now_ms);
/* A view came from elsewhere. True if it is newer, of this cluster, and this software reads it.
 * Retains. */
bool quorum_offer(struct quorum *quorum, const struct view *view, uint64_t now_ms);
/* What this node says from now on; copied. */
int quorum_set_report(struct quorum *quorum, const struct quorum_report *report) TORC_MUST_USE;
/* What this node's options allow for slow nodes. The voters follow the most careful member. */
void quorum_set_policy(struct quorum *quorum, struct set_aside_policy policy);
/* This voter proposes to replace a node that has been down or excluded for so long, counted from
 * the beginning of its absence. 0 = never, as at the start. */
void quorum_set_replace_after(struct quorum *quorum, uint64_t replace_after_ms);
/* Writes both sides of the accusations that this node has made or heard and that need witnesses.
 * Returns how many ids; some may repeat, or be this node's. */
size_t quorum_suspects(const struct quorum *quorum, struct node_id *out, size_t count_max);
/* A request to the voters: make a node primary of all slots that it owns, remove a node that is
 * down, or change the ring. */
struct quorum_proposal {
    const struct node_id *prefer; /* NULL = none; likewise the next two */
    const struct node_id *forget;
    const struct ring_proposal *ring; /* copied */
};
/* Repeats this proposal to the voters until a view grants it, or until `until_ms` and
 * quorum_slack_ms. It replaces the proposal before. 0, or TORC_ENOMEM (there is no proposal). */
int quorum_propose(struct quorum *quorum, const struct quorum_proposal *proposal,
                   uint64_t until_ms) TORC_MUST_USE;
/* Sends the voters one proposal for the next version of the key groups. The caller repeats the call
 * until the view has that version. */
void quorum_propose_groups(struct quorum *quorum, const struct key_groups *next, uint64_t now_ms);
/* The same for a change of view.persistence. */
void quorum_propose_persistence(struct quorum *quorum, struct persistence_proposal proposal,
                                uint64_t now_ms);
/* Tells the voters that this node serves nothing from now on, so that none waits for its lease to
 * end. */
void quorum_leave(struct quorum *quorum, uint64_t now_ms);
/* This run of the node takes part in no further vote. It still grants leases, and learns views. */
void quorum_abstain(struct quorum *quorum);

/* One run of a node's process. */
struct quorum_run {
    struct node_id cluster, node;
    uint64_t incarnation;
};
/* Appends the farewell that a watcher sends to the voters when the run has ended. Out of memory
 * shows in out->failed. */
void quorum_encode_end(const struct quorum_run *run, struct buf *out);
/* True if a watcher has just reported the end of a node that the view still counts on. Clients then
 * wait for the next view, so the caller should call quorum_tick and quorum_consider at once. */
bool quorum_is_urgent(const struct quorum *quorum);

/* True if the caller should begin a write now. False during a write. */
bool quorum_must_write(const struct quorum *quorum);
/* True if the disk has the view and all votes. */
bool quorum_is_written(const struct quorum *quorum);
/* Appends the votes. Out of memory shows in out->failed. */
void quorum_encode(const struct quorum *quorum, struct buf *out);
/* Like quorum_encode. The caller writes these bytes together with the view that quorum_view gives
 * now, or a node might start again with votes that belong to another view. One write at a time. */
void quorum_begin_write(struct quorum *quorum, struct buf *out, uint64_t now_ms);
/* That write has ended. If it has failed, quorum_must_write is true again. */
void quorum_end_write(struct quorum *quorum, bool is_durable, uint64_t now_ms);
/* How long one view may wait for the voters' disks, judged by this node's disk, and by the last
 * view if this voter has just helped to decide it. At most 15 s. */
uint64_t quorum_view_delay_ms(const struct quorum *quorum);
/* What to add to a time limit for a requested view. That may wait for the view that is being
 * decided, and then for its own. */
uint64_t quorum_slack_ms(const struct quorum *quorum);

/* Returns the newest decided view that this node knows, borrowed until the next call that is not
 * const. */
const struct view *quorum_view(const struct quorum *quorum);
/* Takes the next message to send; the caller owns its bytes. False: there is none. */
bool quorum_take(struct quorum *quorum, struct quorum_message *out);
/* True if another node, *who, knows a newer view than this one. */
bool quorum_behind(const struct quorum *quorum, struct node_id *who);
/* True if a majority of the voters answers this node, and none knows a newer view. Such a node is
 * not cut off even without a lease: the voters are still deciding. */
bool quorum_is_in_touch(const struct quorum *quorum);
/* The lack of memory for which this voter has held back a ring change in the last seconds. Zeroed
 * if there is none. */
struct shortage quorum_shortage(const struct quorum *quorum);
/* This voter's verdict on the nodes that are down in the present view. Zeroed if there is none. */
struct rebuild quorum_rebuild(const struct quorum *quorum);
/* The node may serve as primary before this time; 0 = it has no lease. */
uint64_t quorum_lease_until_ms(const struct quorum *quorum);

struct quorum_counters {
    uint64_t refused; /* messages */
    uint64_t lease_grants;
};
const struct quorum_counters *quorum_counters(const struct quorum *quorum);

#endif
