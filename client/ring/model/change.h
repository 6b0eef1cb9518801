/*
 * A ring change as torc-ring sees it: new weights for some nodes, another number of copies, or
 * other pins. This module computes the change from the operator's request, previews the resulting
 * view, and recognizes whether the cluster has begun the change. Pure; one owner.
 */
#ifndef TORC_CLIENT_RING_CHANGE_H
#define TORC_CLIENT_RING_CHANGE_H

#include "client/ring/shared/options.h"
#include "ring/membership/membership.h"
#include "ring/membership/ring_proposal.h"
#include "ring/view/view.h"

/* The change for one node. */
struct change_step {
    struct node_id id;
    uint32_t weight_before; /* thousandths */
    uint32_t weight;        /* 0 if it is to be removed */
    bool remove;
};

struct change {
    struct change_step *steps; /* owned; for the nodes that were named, or are rebalanced */
    size_t step_count;
    unsigned copies;   /* 0 = as before */
    struct pins *pins; /* owned; all pins of the next ring. NULL = as before */
};

static inline bool change_is_empty(const struct change *change)
{
    return change->step_count == 0 && change->copies == 0 && change->pins == NULL;
}

/* The state of a change that was proposed in the view `before`. */
enum change_state {
    CHANGE_WAITING, /* nothing has happened */
    CHANGE_BEGUN,   /* it is under way */
    CHANGE_DONE,    /* the ring is as it was wanted */
    CHANGE_FOREIGN, /* another change is under way, or was made */
};

/*
 * Computes the change that the operator asks for, except CHANGE_REBALANCE. No change may be under
 * way in `view`. The result is empty if there is nothing to do. 0, TORC_ENOMEM, an error of
 * node_name_find, or TORC_EINVAL if the change is impossible, as when no node would keep a weight.
 * TORC_EAGAIN: one of several nodes is down, or they would leave fewer nodes than copies; or the
 * pins are refused. `error` gets one line.
 */
int change_create(struct change *out, const struct view *view, const struct change_request *request,
                  char error[RING_ERROR_SIZE]) TORC_MUST_USE;
/* The change to these weights, one for each node of the view, in thousandths. 0 or TORC_ENOMEM. */
int change_of_weights(struct change *out, const struct view *view,
                      const uint32_t *weights) TORC_MUST_USE;
/* The change to these pins, which are copied; empty if the view has them. 0 or TORC_ENOMEM. */
int change_of_pins(struct change *out, const struct view *view,
                   const struct pins *pins) TORC_MUST_USE;
/* 0, or TORC_EAGAIN with one line in `error` if the voters would refuse these pins. */
int change_check_pins(const struct view *view, const struct pins *pins, enum change_kind kind,
                      char error[RING_ERROR_SIZE]) TORC_MUST_USE;
void change_deinit(struct change *change);

/* The change as the voters get it. The caller must deinit *out in any case. 0 or TORC_ENOMEM. */
int change_to_ring_proposal(const struct change *change, const struct view *view,
                            struct ring_proposal *out) TORC_MUST_USE;

/* Returns the sealed successor of `view`, in which the change has begun and no slot has moved yet.
 * The caller releases it. NULL without memory. It has the pins that the voters would choose by
 * these `states`, one for each node. *shortage is zero unless they would hold the change back. */
struct view *change_apply(const struct change *change, const struct view *view,
                          const struct member_state *states, struct shortage *shortage);

/* Looks in `now` only at the nodes and pins that the change names. The cluster may merge the
 * requests of other nodes into the same change, and it rewrites pins by its own figures. */
enum change_state change_look(const struct change *change, const struct view *before,
                              const struct view *now);

/* For a change that was under way in `before`, and is over in `now`. True if it was completed,
 * false if it was rolled back. `now` may already contain a further change, as when a node that was
 * down gets its share back. */
bool change_came_to_its_end(const struct view *before, const struct view *now);

#endif
