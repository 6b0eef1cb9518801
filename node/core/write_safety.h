/*
 * What the views say about writes that were answered: how many replicas have them, and which of
 * them a failover may have lost. WAIT and WAITAOF compare that with what their connection has
 * written (sessions/session_writes.h). See "Why WAIT's count is true" in docs/internals/proof.md.
 *
 * A node *answers early* if it has --acks primary, or has not said yet that it does not. In a
 * *handover* a slot gets a new primary while the old one is still up.
 *
 * The control thread writes struct write_safety, and any thread reads it. What a thread has read
 * belongs to one view if write_safety_is_current holds afterwards.
 */
#ifndef TORC_NODE_CORE_WRITE_SAFETY_H
#define TORC_NODE_CORE_WRITE_SAFETY_H

#include "node/core/sessions/session_writes.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct node;
struct view;
struct worker;

struct write_safety {
    _Atomic uint64_t newest_epoch; /* of the last view whose installation has begun */
    /* The newest view in which this node no longer serves slots that the view takes from it. */
    _Atomic uint64_t yielded_epoch;
    _Atomic uint64_t handover_epoch; /* of the last view with a handover; 0 = none */
    _Atomic bool is_handing_over;    /* some node may not have carried out that view */
    _Atomic uint64_t early_nodes;    /* the set of nodes that are up, and answer early */
    _Atomic bool has_early_member; /* such a node exists, or has failed and is still in the ring */
    _Atomic unsigned replicas;     /* the fewest in-sync replicas of any slot */
    _Atomic unsigned own_replicas; /* the same among this node's slots; 0 if it leads none */
    /* By bit of a set of nodes: unconfirmed writes that the node took in a view before this one may
     * be lost. */
    _Atomic uint64_t lost_before[NODE_SET_BITS];
};

/* ---- the control thread ---- */

/* Call it before any slot or stream follows the view, while node->view is still the one before.
 * `peers` and `demoted` are as in struct copy_view. */
void write_safety_follow_view(struct node *node, const struct view *view, const uint16_t *peers,
                              bool demoted);
/* Call it when a peer has said that it does not answer early. */
void write_safety_find_early_nodes(struct node *node, const struct view *view,
                                   const uint16_t *peers);

/* ---- any thread ---- */

/* False if this node is installing a view after `epoch`, or has heard from a node that has one. */
bool write_safety_is_current(const struct node *node, uint64_t epoch);
/* True if a failover or an outage may have lost one of the writes. */
bool write_safety_may_have_lost(const struct node *node, const struct session_writes *writes);

/* ---- the connection's worker ---- */

/* The slow path of session_writes_note. */
void session_writes_begin(struct session_writes *writes, const struct worker *worker);
/* Call it before a command that may write is executed or forwarded. */
static inline void session_writes_note(struct session_writes *writes, const struct worker *worker)
{
    if (writes->unconfirmed_epoch == 0) {
        session_writes_begin(writes, worker);
    }
}
/* The same for a command whose writes are not forwarded in the client's name, and may go to any
 * node. */
static inline void session_writes_note_anywhere(struct session_writes *writes,
                                                const struct worker *worker)
{
    session_writes_note(writes, worker);
    writes->peers = NODE_SET_ALL;
}
/* All replicas have all writes so far. */
void session_writes_confirm(struct session_writes *writes);
/* As write_safety_may_have_lost, for a caller that tells the client. The result stays true until
 * the client writes again. Then the lost writes are forgotten, or the connection would be of no use
 * for WAIT any more. */
bool session_writes_report_loss(struct session_writes *writes, const struct node *node);

#endif
