/*
 * An operator's proposal to change the ring: give some nodes other weights, remove some, change the
 * number of copies or the pins, or undo the change under way. A proposal names the ring that it
 * starts from. So of two concurrent proposals only the first is granted, and none is granted twice.
 * A value; one owner.
 */
#ifndef TORC_RING_RING_PROPOSAL_H
#define TORC_RING_RING_PROPOSAL_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/codec.h"
#include "ring/view/view.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct ring_proposal_node {
    struct node_id id;
    uint32_t weight; /* thousandths; 0 if the node is to be removed */
    bool remove;     /* take the node out once it owns nothing; at once if it is down */
};

struct ring_proposal {
    uint64_t tag;   /* view_ring_tag of the view that the proposal is for; 0 = no proposal */
    bool cancel;    /* turn back the change under way; `count` is 0 then */
    uint8_t copies; /* of each slot; 0 = as before */
    size_t count;
    struct ring_proposal_node *nodes; /* owned */
    /* Owned; all pins of the target ring. NULL = as before. A proposal with pins changes nothing
     * else. */
    struct pins *pins;
};

/* Frees the nodes and the pins, and leaves *proposal empty. */
void ring_proposal_deinit(struct ring_proposal *proposal);
/* 0, or TORC_ENOMEM: then *out is empty. */
int ring_proposal_copy(struct ring_proposal *out,
                       const struct ring_proposal *proposal) TORC_MUST_USE;
/* Adds a node, or replaces what was said about it before. 0, TORC_ENOMEM, or TORC_ETOOBIG (more
 * than NODES_MAX). */
int ring_proposal_add(struct ring_proposal *proposal,
                      const struct ring_proposal_node *node) TORC_MUST_USE;
/* Copies the pins. 0 or TORC_ENOMEM. */
int ring_proposal_set_pins(struct ring_proposal *proposal, const struct pins *pins) TORC_MUST_USE;

/* True if the view's current ring has the number of copies, or the pins, that are proposed. */
bool ring_proposal_is_fulfilled(const struct ring_proposal *proposal, const struct view *view);
/*
 * Says whether a sealed view can grant the proposal. 0, or
 *      TORC_ESTALE      the ring has changed since
 *      TORC_EAGAIN      a ring change is under way
 *      TORC_ENOTFOUND   there is no change to turn back, or a node is not in the view
 *      TORC_EEXIST      the change is being turned back already
 *      TORC_ECONNECT    the proposal names several nodes, and one of them is down
 *      TORC_ETOOBIG     there would be more copies than nodes to hold them, because the proposal
 *                       adds copies, or drains several nodes
 *      TORC_EINVAL      a weight is over WEIGHT_MAX, or no node that is there would have a weight;
 *                       or view_pins_allow refuses the pins, and says why
 */
int ring_proposal_check(const struct ring_proposal *proposal,
                        const struct view *view) TORC_MUST_USE;
/* How many nodes would hold slots after the proposal: those with a weight that are not down. */
size_t ring_proposal_count_holders(const struct ring_proposal *proposal, const struct view *view);
/* True if the proposal takes copies away, and leaves each slot fewer than `replicas_min` replicas,
 * so that all writes would be refused. Nodes that are down may return or not, and both count. The
 * removal of such a node takes nothing away. */
bool ring_proposal_stops_writes(const struct ring_proposal *proposal, const struct view *view,
                                uint64_t replicas_min);
/* How many copies each slot has once all nodes are up, and the change under way has ended. */
unsigned ring_final_copies(const struct view *view);
/* Writes a proposal that ring_proposal_check allows into the next view, which is not sealed. The
 * caller begins or turns back the change. */
void ring_proposal_apply(const struct ring_proposal *proposal, struct view *next);

/* Appends the encoding; out of memory shows in out->failed. */
void ring_proposal_write(const struct ring_proposal *proposal, struct buf *out);
/* Decodes a proposal, which the caller must deinit in any case. 0 or TORC_ENOMEM; malformed input
 * shows in reader->failed. */
int ring_proposal_read(struct reader *reader, struct ring_proposal *out) TORC_MUST_USE;

#endif
