/*
 * The inside of the quorum: its struct, and the functions that its files share. Only ring/quorum/
 * and tests may include this header.
 *
 *   quorum.c          creation, the public functions, views, messages out
 *   quorum_report.c   this node's report to the voters, and those of others
 *   quorum_lease.c    asking for the lease, answering other nodes that ask
 *   quorum_judge.c    what is known about each node; whether another view is called for
 *   quorum_blame.c    who gives way after an accusation; what the probes of others show
 *   quorum_message.c  bytes
 *   quorum_peers.c    what was heard from the other nodes
 */
#ifndef TORC_RING_QUORUM_INTERNAL_H
#define TORC_RING_QUORUM_INTERNAL_H

#include "ring/quorum/agreement.h"
#include "ring/quorum/lease.h"
#include "ring/quorum/quorum.h"
#include "ring/quorum/quorum_message.h"
#include "ring/quorum/quorum_peers.h"

#define PROPOSAL_FRESH_MS 1500 /* a voter forgets a proposal that is not repeated */

#define QUORUM_QUEUE_MAX 16384 /* messages that wait to be taken; any more are dropped */
#define REPORT_FRESH_MS 1500   /* an accusation that is not repeated is withdrawn */

struct quorum_queue {
    struct quorum_message *items; /* ring */
    size_t head, count, capacity;
};

struct quorum {
    struct quorum_options options;
    const struct view *view; /* retained */
    struct agreement agreement;
    struct supports supports;
    struct lease lease;
    struct quorum_peers peers;

    /* The last view that this voter was asked to accept and could not, because it supports a node
     * from which the view takes something. Until withheld_until_ms the voter does not renew the
     * lease of such a node; otherwise the view could never be accepted. */
    const struct view *withheld_for; /* retained; NULL = none */
    uint64_t withheld_until_ms;

    /* The newest view that this node has proposed, or heard proposed. A proposer repeats its view
     * until it gets an answer. A repetition reuses the placements of this view: computing them each
     * time, a voter of a large cluster would never catch up. */
    const struct view *proposal; /* retained; NULL = none */

    /* What this node reports: see struct quorum_report. */
    struct node_report report;
    bool left; /* quorum_leave was called */
    bool has_ready;
    uint8_t ready[SLOT_COUNT / 8];
    size_t slow_count;
    struct node_id slow[QUORUM_SLOW_MAX];
    size_t certain_count;
    size_t finding_count;
    struct probe_finding findings[QUORUM_FINDINGS_MAX];

    /* The nodes that are to give way, and so get no lease; zero = none. */
    struct node_id blamed;   /* for an accusation */
    struct node_id too_slow; /* see set_aside_excludes */
    uint64_t judged_ms;      /* when that was last looked at */
    struct set_aside_policy policy;
    uint64_t replace_after_ms; /* 0 = never */

    struct node_id prefer, forget; /* proposals of this node; zero = none */
    struct ring_proposal ring;     /* the same; owned */
    uint64_t proposal_until_ms;
    /* Proposals that this node has heard as a voter. The ids count for the present epoch; the
     * ring's proposal names the ring that it is for. */
    struct node_id asked_prefer, asked_forget;
    struct ring_proposal asked_ring;       /* owned */
    uint64_t asked_ring_ms;                /* when the ring's proposal was last heard */
    const struct key_groups *asked_groups; /* retained; NULL = none */
    uint64_t asked_groups_ms;
    uint64_t asked_groups_epoch;                   /* of the proposer's view */
    struct persistence_proposal asked_persistence; /* under the present view */

    /* a node that knows a newer view; see quorum_behind */
    struct node_id ahead;
    uint64_t ahead_epoch;
    uint64_t ahead_until_ms;

    uint64_t now_ms;     /* of the last call */
    uint64_t vote_at_ms; /* this node takes part in votes from then on */
    uint64_t lease_at_ms, report_at_ms, proposal_at_ms; /* when to send the next one */
    uint64_t ready_at_ms;                               /* when to repeat `ready` */
    uint64_t reports_until_ms;                          /* until then, empty reports are sent too */
    uint64_t answered_ms[VOTERS_MAX]; /* [voter of the view]: when it last answered; 0 = never */
    uint64_t ready_epoch;             /* the epoch in which slots were reported ready to move */
    uint64_t ready_since_ms;          /* since when they are */
    uint64_t synced_last_up;          /* of the last nodes that have waited to come up together */
    uint64_t synced_since_ms;         /* since when they have */
    uint64_t looked_epoch;            /* the epoch for which membership_input.looked is set */
    uint64_t pending_since_ms;        /* since when another view is called for; 0 = none is */
    uint64_t round_since_ms; /* since when this voter has votes on the next view; 0 = it has none */
    uint64_t round_ms;       /* how long it had votes on the present view, */
    uint64_t installed_ms;   /* until this time */
    uint64_t died_ms;        /* when a watcher last reported the end of a node; 0 = never */
    struct shortage shortage;           /* the last one that held a ring change back */
    uint64_t shortage_ms;               /* when it was computed */
    struct rebuild rebuild;             /* the last verdict */
    uint64_t rebuild_epoch, rebuild_ms; /* of which view, and when it was made */

    struct quorum_queue outgoing;
    struct quorum_counters counters;
};

/* quorum.c */
/* Returns a message of that kind with its head filled in. */
struct quorum_wire quorum_wire_begin(const struct quorum *quorum, enum quorum_kind kind);
/* Encodes and queues a message; drops it without memory or room. */
void quorum_send(struct quorum *quorum, const struct node_id *to, const struct quorum_wire *wire);
/* Remembers a sealed view as `proposal`, if it is newer than the present one. NULL is allowed. */
void quorum_note_proposal(struct quorum *quorum, const struct view *view);
/* True if this node is a voter of its view. */
bool quorum_is_voter(const struct quorum *quorum);
/* The same, and it takes part in votes already: see quorum_options.vote_wait_ms. */
bool quorum_may_vote(const struct quorum *quorum);
/* The same, and nothing speaks against beginning a round now. */
bool quorum_may_propose(const struct quorum *quorum);
/* True if this voter may accept the view: it takes nothing from a node that the voter supports. */
bool quorum_may_accept(const struct quorum *quorum, const struct view *next);
/* True if this voter does not renew the node's lease at present: see `withheld_for`. */
bool quorum_withholds(const struct quorum *quorum, const struct view_node *node);
/* True if the view that this voter has accepted forbids a lease for the node under the present
 * view. See "Why other nodes keep their leases during a decision" in docs/internals/proof.md. */
bool quorum_has_voted_against(const struct quorum *quorum, const struct view_node *node);

/* Sends a message to all voters but this node. */
void quorum_send_to_voters(struct quorum *quorum, const struct quorum_wire *wire);

/* quorum_report.c */
void quorum_handle_report(struct quorum *quorum, const struct quorum_wire *wire);
/* Sends the report, if there is something to say and it is due. */
void quorum_repeat_report(struct quorum *quorum);

/* quorum_lease.c */
/* Asks every voter for a lease; with `farewell` says instead that this node serves nothing any
 * more. */
void quorum_ask_lease(struct quorum *quorum, bool farewell);
/* Handle a lease request and a lease answer. 0 or TORC_ENOMEM. */
int quorum_handle_request(struct quorum *quorum, const struct quorum_wire *wire);
void quorum_handle_answer(struct quorum *quorum, const struct quorum_wire *wire);

/* quorum_judge.c */
/* Returns the number of voters that propose before this node. */
size_t quorum_rank(const struct quorum *quorum);
/* True if this voter has heard the node within the last lease; also for itself. */
bool quorum_hears(const struct quorum *quorum, const struct node_id *id);

/* quorum_blame.c */
/* Sets `blamed` by the accusations that stand now. */
void quorum_update_blame(struct quorum *quorum);
/* True if writes are held up, and this is the node that has to give way. */
bool quorum_is_accused(const struct quorum *quorum, const struct node_id *id);
/* Call it for each new view. */
void quorum_count_strikes(struct quorum *quorum, const struct view *before);
/* The most careful policy among the members that run. */
struct set_aside_policy quorum_common_policy(const struct quorum *quorum);
/* Fills in the health of each node of the view. */
void quorum_judge_health(struct quorum *quorum, struct member_state *states);

#endif
