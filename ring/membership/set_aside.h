/*
 * Decides what happens to a node that has turned bad but is not dead. Pure; used by membership.h.
 *
 *                most neighbours          the other nodes           writes still
 *                find it slow             can do without it         wait for it
 *      well ───────────────────► named ────────────────► leads ───────────────────► excluded: down,
 *        ▲                         │                     no slots                  although heard
 *        └─────────────────────────┴────────────────────────┴────── syncs ◄────────────┘
 *                                   probes have shown it well for its wait
 *
 * A node is *set aside* in the last two states. That must never make things worse. So it happens to
 * one node at a time, and only while all others are sound. Otherwise the node is let back at once.
 * A cache may trade a copy for speed, but a cluster that keeps keys may not go down to one copy.
 *
 * A node that is silent, or acknowledges nothing, is taken down whatever the others' state. This
 * module only decides when it returns: not while probes fail, and later after each relapse.
 */
#ifndef TORC_RING_SET_ASIDE_H
#define TORC_RING_SET_ASIDE_H

#include "ring/view/view.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct member_state;
struct membership_input;

struct set_aside_policy {
    bool only_reports;     /* slow nodes are named, and nothing else */
    unsigned min_replicas; /* that a write needs */
    bool keeps_keys;       /* some keys are never evicted, so each slot must keep two copies */
    bool never_excludes;
};

/* How many replicas each slot must still have without a slow node; at most COPIES_MAX. A node tells
 * the voters only this number, as its `min_replicas`. */
unsigned set_aside_replicas_needed(struct set_aside_policy policy);

/* What a voter knows of a node from the findings of others (probes.h), and from earlier views. */
struct member_health {
    bool is_self;               /* a voter leaves its own health to other voters, if any */
    uint8_t any;                /* the flags that some node that is up has found */
    uint8_t most;               /* the flags that most of its neighbours have found */
    uint8_t half;               /* those that at least half of them have found */
    uint16_t witnesses;         /* the nodes that find it lagging or failing */
    uint16_t wait_ms, usual_ms; /* by the witness that waits least */

    unsigned strikes;    /* how often this run was down or set aside, without a long time between */
    uint64_t out_ms;     /* since it was first down in those times */
    uint64_t aside_ms;   /* since the last of them began, or ended */
    uint64_t well_ms;    /* for how long it was heard, no probe failed, and it lagged for few */
    uint64_t unheard_ms; /* for how long most voters have not heard it */
};

/* What keeps the cluster from doing without a slow node. */
enum set_aside_limit {
    LIMIT_NONE,
    LIMIT_COPIES_NEEDED, /* it may be set aside, but not excluded; with the others, neither */
    LIMIT_OTHER_FAULT,   /* another node is down, syncing, leaving or set aside */
    LIMIT_TWO_NODES,     /* neither can tell which one is slow */
    LIMIT_ONE_COPY,
    LIMIT_ONLY_REPORTS,
};
/* `states`: a voter's, which may know of faults that the view does not show yet; or NULL. */
enum set_aside_limit set_aside_limit(const struct view *view, const struct member_state *states,
                                     struct set_aside_policy policy, size_t index);

/* For how long a node must be well before it returns. */
uint64_t set_aside_wait_ms(const struct view *view, unsigned strikes);

/* True if the node is slow, writes wait for it, and the cluster can spare its copies. The voters
 * then treat it like an accused node. */
bool set_aside_excludes(const struct membership_input *input, size_t index);
/* True if a node that is heard must be down rather than syncing. */
bool set_aside_keeps_out(const struct membership_input *input, size_t index);
/* Updates the trouble of next->nodes[index], whose status is decided. True if it has changed. */
bool set_aside_update(const struct membership_input *input, struct view *next, size_t index);

/* True if the slot is being sent to a node that was set aside. A leaving owner waits for it. */
bool set_aside_is_returning(const struct view *view, uint16_t slot);

#endif
