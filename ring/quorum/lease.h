/*
 * Leases: which nodes may serve as primary, and until when. Pure. One owner (the quorum).
 *
 *      holder: asks every voter. It may serve while the grants of a majority are good; each is good
 *              for the length of a lease from when the holder *asked*
 *      voter:  supports a node that asks, for the length of a lease from when the request *arrived*
 *
 * To *support* a node is to promise not to depose it: a voter accepts no view that takes such a
 * node out of service (supports_forbid). So while a node has a lease, no majority can have accepted
 * such a view, and no other node has become primary of its slots.
 *
 * Clocks: each side uses its own. It must never jump, and must go on while the process or the
 * machine is stopped (CLOCK_BOOTTIME). The holder counts only LEASE_HOLDER_PERMILLE of the length.
 * So it does no harm if the clocks run up to CLOCK_DRIFT_PPM too fast or too slow. That is what
 * chrony may do to a clock that it corrects (its `maxslewrate`); ntpd and the kernel do less.
 */
#ifndef TORC_RING_LEASE_H
#define TORC_RING_LEASE_H

#include "base/attributes.h"
#include "base/limits.h"
#include "ring/node_id.h"
#include "ring/view/view.h"

#include <assert.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LEASE_HOLDER_PERMILLE 840
#define CLOCK_DRIFT_PPM 83334 /* 1/12 */
static_assert(LEASE_HOLDER_PERMILLE * UINT64_C(1000) * (1000000 + CLOCK_DRIFT_PPM) <=
                  UINT64_C(1000000) * (1000000 - CLOCK_DRIFT_PPM),
              "the lease of a slow holder ends before the support of a fast voter");

/* ---- the voter's side ---- */

/* What this voter knows about one node. */
struct support {
    struct node_id id;
    uint64_t incarnation;
    uint64_t until_ms;       /* the voter supports the node until then */
    uint64_t heard_ms;       /* when the node last asked */
    uint64_t first_heard_ms; /* when this incarnation asked first */
    bool is_expected;        /* it has not asked yet: those times are from supports_expect */
    bool ended;              /* a farewell has said that this incarnation serves nothing any more */
    uint64_t left_incarnation; /* the last that sent such a farewell itself; 0 = none */
    uint64_t left_epoch; /* of the newest view that it knew then: it served under no later one */
    uint64_t
        died_ms; /* when a watcher, not the node, said that this incarnation has ended; 0 = no */
};

struct supports {
    struct support *items; /* sorted by id */
    size_t count;
    size_t capacity;
    uint64_t grace_until_ms; /* until then every node counts as supported */
};

void supports_init(struct supports *supports);
void supports_deinit(struct supports *supports);
/* Counts every node as supported until `until_ms`. The caller does this after a start, because the
 * voter has forgotten its grants, and when the voters change, because others may have granted
 * leases that this voter does not know of. */
void supports_grace(struct supports *supports, uint64_t until_ms);
/* Notes that the node asked for a lease, and supports it for `length_ms` from now on; 0 = only
 * notes that it was heard. A newer incarnation ends the support of an older one, whose process must
 * be gone. 0, TORC_ENOMEM, or TORC_ESTALE (a newer one has asked, or this one has ended). */
int supports_note(struct supports *supports, const struct node_id *id, uint64_t incarnation,
                  uint64_t length_ms, uint64_t now_ms) TORC_MUST_USE;
/* After a view was installed: counts the nodes as heard now that are new in it or have a new
 * incarnation, because they had no time to ask. Without memory it does not. */
void supports_expect(struct supports *supports, const struct view *view, uint64_t now_ms);
/* After a view was installed: forgets the nodes that are not in it. */
void supports_keep_members(struct supports *supports, const struct view *view);
/* Notes that this incarnation of the node serves nothing any more, and ends its support. `epoch`:
 * of the newest view that the node knew when it said so. */
void supports_end(struct supports *supports, const struct node_id *id, uint64_t incarnation,
                  uint64_t epoch);
/* The same, when the node's watcher says that the incarnation's process has ended. The watcher does
 * not know which views the node knew. True if the voter did not know of that end before. */
bool supports_note_death(struct supports *supports, const struct node_id *id, uint64_t incarnation,
                         uint64_t now_ms);
/* True if the node was not heard for `length_ms`, or is known to be gone. During a grace (see
 * supports_grace) only the latter counts. */
bool supports_silent(const struct supports *supports, const struct node_id *id,
                     uint64_t incarnation, uint64_t length_ms, uint64_t now_ms);
/* NULL if the node never asked. */
const struct support *supports_find(const struct supports *supports, const struct node_id *id);
/* True if this voter must not accept `next`, because it takes something from a node that the voter
 * supports: it makes the node down or syncing, removes it, or replaces its incarnation. */
bool supports_forbid(const struct supports *supports, const struct view *present,
                     const struct view *next, uint64_t now_ms);
/* True if `next` takes something from `node`, which is a node of the view before. Removing a node
 * takes nothing if it owns nothing, and has carried out the view that says so. */
bool lease_is_taken(const struct view_node *node, const struct view *next);

/* ---- the holder's side ---- */

struct lease {
    struct node_id voters[VOTERS_MAX];
    size_t voter_count;
    uint64_t until_ms[VOTERS_MAX]; /* [voter]: until when its grant is good */
    uint64_t carried_ms;           /* end of the lease that voters of earlier views gave */
};

void lease_init(struct lease *lease);
/* After a view was installed. If its voters are others, the lease that the old ones gave stays good
 * until it runs out: the new ones count every node as supported for as long. */
void lease_install(struct lease *lease, const struct view *view);
/* Notes the grant of a voter: the lease of `length_ms` that this node asked for at `asked_ms`. */
void lease_grant(struct lease *lease, const struct node_id *voter, uint64_t asked_ms,
                 uint64_t length_ms);
/* The node may serve before this time of its own clock; 0 = it has no lease. */
uint64_t lease_until_ms(const struct lease *lease);
/* Gives up the lease. */
void lease_drop(struct lease *lease);

#endif
