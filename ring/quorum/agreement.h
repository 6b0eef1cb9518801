/*
 * Agreement on the next view: single-decree Paxos among the voters of the present one (Lamport,
 * Paxos Made Simple, 2001). The instance is the epoch to be decided: the present one plus 1. Pure:
 * messages and the time go in, messages and a decision come out. One owner (the quorum).
 *
 *      propose ─► PREPARE ─► PROMISE × majority ─► ACCEPT ─► ACCEPTED × majority ─► decided
 *
 * `dirty` is set while the acceptor has promised or accepted something that is not on disk. The
 * owner must then write `promised`, `accepted` and `accepted_view` before it sends any message that
 * it takes from here.
 */
#ifndef TORC_RING_AGREEMENT_H
#define TORC_RING_AGREEMENT_H

#include "base/attributes.h"
#include "base/prng.h"
#include "ring/node_id.h"
#include "ring/view/view.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The number of one attempt to decide. Ballots are ordered by number, then by node. Number 0 = no
 * ballot; it comes before all others. */
struct ballot {
    uint64_t number;
    struct node_id node;
};

/* < 0, 0 or > 0, as memcmp. */
int ballot_compare(const struct ballot *a, const struct ballot *b);

enum agreement_kind {
    AGREEMENT_PREPARE = 1, /* asks the voter to refuse all lower ballots */
    AGREEMENT_PROMISE = 2, /* it will; with the view that it accepted before, if any */
    AGREEMENT_ACCEPT = 3,  /* asks the voter to accept this view */
    AGREEMENT_ACCEPTED = 4,
    AGREEMENT_REFUSED = 5, /* it has promised a later ballot (see `other`), or may not accept yet */
};

struct agreement_message {
    uint8_t kind;            /* enum agreement_kind */
    uint64_t instance;       /* the epoch to be decided */
    struct ballot ballot;    /* the proposer's */
    struct ballot other;     /* promise: of the accepted view, if any; refused: the promised one */
    const struct view *view; /* promise: accepted before, or NULL; accept: proposed; else NULL */
};

struct agreement_outgoing {
    struct node_id to; /* a voter; never this node */
    struct agreement_message message;
};

enum agreement_phase { AGREEMENT_IDLE, AGREEMENT_PREPARING, AGREEMENT_ACCEPTING };

struct agreement {
    struct node_id self;
    struct prng prng;
    const struct view *view; /* retained; the last one decided */
    bool dirty;              /* the acceptor's part is not on disk as it is now */

    /* acceptor: on disk */
    struct ballot promised;
    struct ballot accepted;
    const struct view *accepted_view; /* retained; NULL = none */
    uint64_t accepted_at_ms;          /* when this node first accepted one; not on disk */

    /* proposer */
    enum agreement_phase phase;
    struct ballot ballot;
    uint64_t highest_number;    /* of all ballots heard of in this instance */
    const struct view *wanted;  /* retained; this node's; NULL = it finishes another's decision */
    const struct view *value;   /* retained; the proposed view: `wanted`, or one accepted before */
    struct ballot value_ballot; /* of the latter */
    uint8_t answered;           /* bit v: voter v has promised, or accepted, in this phase */
    uint64_t repeat_at_ms;      /* when to send again to those that have not answered */
    uint64_t wanted_ms;         /* when `wanted` was made */
    uint64_t give_up_at_ms;
    uint64_t retry_at_ms; /* no new proposal before */
    unsigned failures;    /* in a row */

    /* outgoing messages; one that finds no room is sent again later */
    struct agreement_outgoing outgoing[4 * VOTERS_MAX];
    size_t outgoing_count;
    const struct view *decided; /* retained; NULL = not yet */
};

void agreement_init(struct agreement *agreement, const struct node_id *self, uint64_t seed);
void agreement_deinit(struct agreement *agreement);

/* Installs a decided view: forgets the instances up to its epoch, and begins the next one. */
void agreement_install(struct agreement *agreement, const struct view *view);
/* After a restart: gives back what was on disk for the instance after the installed view. Retains
 * the view. */
void agreement_restore(struct agreement *agreement, const struct ballot *promised,
                       const struct ballot *accepted, const struct view *accepted_view);

/* Proposes `next`, whose epoch is the present one plus 1; another view may be decided in its place.
 * With `next` NULL it finishes a decision that another voter began. Does nothing unless
 * agreement_is_idle and this node is a voter. */
void agreement_propose(struct agreement *agreement, const struct view *next, uint64_t now_ms);
/* True if the proposal has waited for promises for so long that its reasons may be gone. */
bool agreement_is_stale(const struct agreement *agreement, uint64_t now_ms);
/* Replaces such a proposal, and keeps the promises: no voter has seen its view yet. */
void agreement_renew(struct agreement *agreement, const struct view *next, uint64_t now_ms);
/* True if this node may propose: it has no proposal under way, there is no decided view to take,
 * and it does not back off after a failure. */
bool agreement_is_idle(const struct agreement *agreement, uint64_t now_ms);

/* Handles a message; ignores it if `from` is no voter or it is for another instance. `may_accept`
 * matters for an ACCEPT alone: false if its view takes something from a node whose lease this voter
 * supports. */
void agreement_receive(struct agreement *agreement, const struct node_id *from,
                       const struct agreement_message *message, bool may_accept, uint64_t now_ms);
/* Sends again to voters that have not answered, and gives up a proposal after its time.
 * `may_accept`: the same, about the view that this node itself proposes. */
void agreement_tick(struct agreement *agreement, bool may_accept, uint64_t now_ms);

/* Takes the next message to send. False: there is none. The caller releases its view, if it has
 * one. */
bool agreement_take(struct agreement *agreement, struct agreement_outgoing *out);
/* Takes the decided view, which the caller releases; NULL while there is none. */
const struct view *agreement_take_decided(struct agreement *agreement);

#endif
