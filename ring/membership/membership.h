/*
 * Computes what the next view should be: a pure function of the present view and of what is known
 * about its members. It decides nothing; the quorum proposes the view to the voters.
 *
 *      silent for a lease ─► down        heard again ─► syncing        holds all it owns ─► up
 *      slow, unreachable or unstable ─► the steps of set_aside.h
 *      new, another weight, other copies ─► a target ring ─► slots move ─► it becomes current
 *      a key group is added or removed ─► the steps of key_groups.h
 *      every member reads a higher feature level ─► the view has that level
 *      a stored view is below the floor ─► it rises to the floor, before anything else changes
 */
#ifndef TORC_RING_MEMBERSHIP_H
#define TORC_RING_MEMBERSHIP_H

#include "base/attributes.h"
#include "ring/membership/node_report.h"
#include "ring/membership/rebuild.h"
#include "ring/membership/ring_proposal.h"
#include "ring/membership/set_aside.h"
#include "ring/view/view.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* What a member says about itself through gossip. It may not be in the view yet. */
struct member_fact {
    struct view_node node; /* id, incarnation, host, ports, zone; weight_asked */
    bool waits;            /* for somebody to give it that weight: see ring_proposal.h */
    uint16_t level;        /* the highest that it offers: see ring/feature_level.h */
    bool gone;             /* dead, or has left: nothing but its level counts */
    uint64_t epoch;        /* of the newest view that it is known to have */
};

/* What the voter knows about one node of the view. */
struct member_state {
    uint64_t incarnation;              /* the newest that it has heard */
    uint64_t first_heard_ms, heard_ms; /* when it first and last heard that incarnation */
    bool heard;                        /* it hears the node now, at that incarnation */
    bool late;                         /* but it has not asked for a lease yet, or not lately */
    bool silent;         /* a majority of voters has not heard the view's incarnation of the node
                            for a lease; or that incarnation is known to be gone */
    bool has_ended;      /* that incarnation is known to be gone */
    bool accused;        /* the node holds up writes, and the voter no longer supports it */
    uint64_t down_ms;    /* for how long it has been down */
    uint64_t left_epoch; /* the view's incarnation has left in an orderly way, and this is the
                            newest view that it knew; 0 = it has not */
    uint64_t died_ms; /* when a watcher reported the end of the view's incarnation; 0 = none has, or
                         long ago */
    bool knows_options;        /* gossip has told of the view's incarnation */
    uint32_t weight_on_return; /* that the node would then take by itself */
    const uint8_t *ready;      /* bitmap of slots that it leads and that may move, as reported under
                                  the present epoch; NULL = none */
    struct node_report report; /* of the view's incarnation */
    struct member_health health;
};

struct membership_input {
    const struct view *view;           /* sealed */
    const struct member_state *states; /* one for each of view->nodes */
    const struct member_fact *facts;   /* sorted by id */
    size_t fact_count;
    uint64_t replace_after_ms; /* a node that is down for so long is given up; 0 = never */
    struct rebuild rebuild;    /* the verdict of rebuild_judge on the rest of this input */
    struct set_aside_policy policy;
    const struct node_id *prefer; /* proposal: make it primary of all slots it owns; NULL = none */
    const struct node_id *forget; /* proposal: remove it, if it is down; NULL = none */
    const struct ring_proposal *ring; /* NULL = none */
    const struct key_groups *groups;  /* their proposed next version; NULL = none */
    struct persistence_proposal persistence;
    bool *looked; /* set once no slot of the view moves by itself; then only those that primaries
                     tell of are looked at. For each view anew; NULL = look always */
    struct shortage *shortage; /* see target_ring.h; NULL = the caller does not keep it */
    bool break_rise_early;     /* deliberate mistake: the level rises without those that are down */
};

/* Returns the next view, unsealed and with its epoch set. NULL = nothing has to change, or there is
 * no memory. */
struct view *membership_next(const struct membership_input *input);

#endif
