/*
 * Agreement on the next view: single-decree Paxos among the voters of the present one (Lamport,
 * Paxos Made Simple, 2001). The instance is the epoch to be decided: the present one plus 1. Pure:
 * messages and the time go in, messages and a decision come out. One owner (the quorum).
 *
 *      propose ─► PREPARE ─► PROMISE × majority ─► ACCEPT ─► ACCEPTED × majority ─► decided
 *
 * Each of the two phases takes one write at the voters. The owner writes `promised`, `accepted`
 * and `accepted_view` when agreement_must_write says so, and may go on using the agreement during
 * the write. An answer is held back until a write has its vote. docs/internals/proof.md has the
 * argument, under "Why a view needs only two writes".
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

/* A longer write tells nothing about the next one: the disk has hung, or the process paused. */
#define AGREEMENT_WRITE_MS_MAX 5000
#define AGREEMENT_ROUND_WRITES 3 /* two for the votes, which may have to wait behind a third */

enum agreement_phase { AGREEMENT_IDLE, AGREEMENT_PREPARING, AGREEMENT_ACCEPTING };

/* An answer that waits for the disk. */
struct held_answer {
    uint64_t change;                  /* that must be on disk first; 0 = there is no answer */
    struct agreement_message message; /* its view is retained */
};

/* What is on disk. Each vote and each new view is a change, and they are numbered from 1. */
struct agreement_disk {
    uint64_t newest, newest_vote; /* changes */
    uint64_t writing;             /* the newest change in the write under way; 0 = none is */
    uint64_t written;             /* the newest change on disk */
    uint64_t began_ms;            /* of the write under way */
    uint64_t took_ms;             /* the last write that has succeeded */
    uint64_t view_due_ms;         /* when a view is written although no vote has followed it */
};

/* Deliberate mistakes, for the simulator to prove that it sees them. */
struct agreement_mistakes {
    bool answers_early; /* the end of a write releases votes that came during that write */
    bool accepts_early; /* an ACCEPT leaves before the proposer's ballot is on disk */
};

struct agreement {
    struct node_id self;
    struct prng prng;
    struct agreement_mistakes mistakes;
    const struct view *view; /* retained; the last one decided */
    struct agreement_disk disk;

    /* acceptor: on disk */
    struct ballot promised;
    struct ballot accepted;
    const struct view *accepted_view; /* retained; NULL = none */

    /* acceptor: not on disk */
    struct held_answer
        held[VOTERS_MAX];    /* [voter that has asked]: the answer to its last request */
    uint64_t voted_ms;       /* when the newest vote reached the disk */
    uint64_t rival_heard_ms; /* when another voter last asked with `promised` */

    /* proposer */
    enum agreement_phase phase;
    struct ballot ballot;
    uint64_t highest_number;    /* of all ballots heard of in this instance */
    const struct view *wanted;  /* retained; this node's; NULL = it finishes another's decision */
    const struct view *value;   /* retained; the proposed view: `wanted`, or one accepted before */
    struct ballot value_ballot; /* of the latter */
    uint8_t answered;           /* bit v: voter v has promised, or accepted, in this phase */
    uint64_t repeat_at_ms;      /* when to ask the voters again */
    uint64_t proposed_ms;       /* when the round began */
    uint64_t wanted_ms;         /* when `wanted` was made */
    uint64_t retry_at_ms;       /* no new proposal before */
    unsigned failures;          /* in a row */

    /* outgoing messages; one that finds no room is sent again later */
    struct agreement_outgoing outgoing[4 * VOTERS_MAX];
    size_t outgoing_count;
    const struct view *decided; /* retained; NULL = not yet */
};

void agreement_init(struct agreement *agreement, const struct node_id *self, uint64_t seed);
void agreement_deinit(struct agreement *agreement);

/* Installs a decided view: forgets the instances up to its epoch, and begins the next one. */
void agreement_install(struct agreement *agreement, const struct view *view, uint64_t now_ms);
/* After a restart: the installed view is on disk, with these votes for the instance after it.
 * Retains the view. */
void agreement_restore(struct agreement *agreement, const struct ballot *promised,
                       const struct ballot *accepted, const struct view *accepted_view);

/* Proposes `next`, whose epoch is the present one plus 1; another view may be decided in its place.
 * With `next` NULL it finishes a decision that another voter began. The round has no time limit: it
 * ends with a decision, or with a higher ballot. Does nothing unless agreement_is_idle and this
 * node is a voter. */
void agreement_propose(struct agreement *agreement, const struct view *next, uint64_t now_ms);
/* Drops this node's round, if it has one. */
void agreement_withdraw(struct agreement *agreement);
/* True if the proposal has waited for promises for so long that its reasons may be gone. The round
 * then goes on only after agreement_renew. */
bool agreement_is_stale(const struct agreement *agreement, uint64_t now_ms);
/* Replaces such a proposal, and keeps the promises: no voter has seen its view yet. */
void agreement_renew(struct agreement *agreement, const struct view *next, uint64_t now_ms);
/* True if this node may propose: it has no proposal under way, there is no decided view to take,
 * and it does not back off after a failure. */
bool agreement_is_idle(const struct agreement *agreement, uint64_t now_ms);
/* True if a new round of this node would only delay the decision: another voter's round is under
 * way, or this node has a vote that is not on disk yet. `rank`: how many voters go first. */
bool agreement_should_wait(const struct agreement *agreement, size_t rank, uint64_t now_ms);

/* Handles a message; ignores it if `from` is no voter or it is for another instance. `may_accept`
 * matters for an ACCEPT alone: false if its view takes something from a node whose lease this voter
 * supports. */
void agreement_receive(struct agreement *agreement, const struct node_id *from,
                       const struct agreement_message *message, bool may_accept, uint64_t now_ms);
/* Asks the voters when that is due. `may_accept`: the same, about the view that this node itself
 * proposes. */
void agreement_tick(struct agreement *agreement, bool may_accept, uint64_t now_ms);

/* True if a write should begin now. False during a write. */
bool agreement_must_write(const struct agreement *agreement, uint64_t now_ms);
/* True if the disk has the view and all votes. */
bool agreement_is_written(const struct agreement *agreement);
/* The owner begins to write the view and the votes as they are now. One write at a time. */
void agreement_begin_write(struct agreement *agreement, uint64_t now_ms);
/* That write has ended. If it `is_durable`, the answers that have waited for it leave. */
void agreement_end_write(struct agreement *agreement, bool is_durable, uint64_t now_ms);
/* How long a write takes at this node, judged by the last one and by the one under way. */
uint64_t agreement_write_ms(const struct agreement *agreement, uint64_t now_ms);

/* Takes the next message to send. False: there is none. The caller releases its view, if it has
 * one. */
bool agreement_take(struct agreement *agreement, struct agreement_outgoing *out);
/* Takes the decided view, which the caller releases; NULL while there is none. */
const struct view *agreement_take_decided(struct agreement *agreement);

#endif
