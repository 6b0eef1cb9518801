/*
 * The inside of settings_agreement.h: its struct, and the functions that its files share. Nothing
 * outside ring/settings/ includes this.
 *
 *   settings_agreement.c   life, views, following the leader, what leaves the node
 *   settings_lead.c        taking the lead, making sets, having the members take them
 *   settings_request.c     changes that this node was asked for
 *   settings_message.c     bytes
 */
#ifndef TORC_RING_SETTINGS_INTERNAL_H
#define TORC_RING_SETTINGS_INTERNAL_H

#include "ring/settings/settings_agreement.h"
#include "ring/settings/settings_message.h"

/* When to send an unanswered message again. A large one gets more time by its size, so that a slow
 * link does not carry the same set twice. */
#define SETTINGS_REPEAT_MS 200
#define SETTINGS_BYTES_PER_MS 4096

/* What the leader knows of one node of its view. */
struct settings_member {
    struct node_id id;
    uint64_t incarnation; /* by the view */
    bool listed;          /* not down in the view: a change waits for it */
    bool voter;
    bool given_up;               /* does not come back: nobody waits for it */
    bool heard;                  /* has answered the question of this reign */
    struct settings_number held; /* newest set that this incarnation is known to have */
    bool wants;                  /* asked for an offer, */
    uint64_t wants_epoch;        /* which is to be made under this view or a later one */
    uint64_t send_at_ms;         /* not before, unless it asks */
    uint64_t given_until_ms;     /* a large set is on its way; 0 = none is */
};

/* A change that the leader was asked for, in order. */
struct settings_order {
    struct settings_order *next;
    uint64_t id;
    uint64_t since;               /* see settings_remember */
    struct settings_number after; /* the set that it rests on; zero = none */
    struct node_id requester;
    uint64_t until_ms; /* nobody waits for it any longer */
    bool made;         /* part of the newest set */
    struct buf edits;
};

struct settings_lead {
    uint64_t reign;                  /* 0 = another node leads */
    bool taken;                      /* the newest set is known, and this node's own */
    const struct settings *best;     /* while it is asked for: the newest so far; retained */
    struct settings_number settled;  /* newest set that every member has */
    struct settings_member *members; /* of the view, in its order */
    size_t member_count;
    size_t voter_count; /* members that vote and are not down */
    size_t next;        /* member that is looked at next for something to send */
    size_t missing;     /* members before it have the newest set */
    struct settings_order *first, **tail;
    size_t order_count;
};

/* A change that this node was asked for. */
struct settings_request {
    struct settings_request *next;
    uint64_t id;
    uint64_t since;
    struct settings_number after;
    uint64_t until_ms;
    uint64_t send_at_ms;
    bool sent;      /* a leader was asked, */
    bool elsewhere; /* and it was not this node */
    enum settings_outcome outcome;
    struct buf edits;
};

struct settings_outgoing {
    struct settings_outgoing *next;
    struct settings_message message;
};

struct settings_agreement {
    struct settings_options options;
    uint64_t cluster_tag;
    uint64_t last_id; /* of requests */
    uint64_t now_ms;  /* of the last call */
    bool connected;
    bool is_witness;         /* listed without a break since the cluster's first view */
    const struct view *view; /* retained; NULL before the first */

    const struct settings *settings; /* newest here; retained */
    struct settings_number written;  /* newest that was written down, or that the disk refused */
    struct buf first;                /* edits that a cluster begins with; empty = none */

    /* following */
    bool listed;              /* the view has this incarnation, not down */
    uint64_t listed_epoch;    /* since this view without a break */
    bool current;             /* has had the newest set since then */
    uint64_t reign_heard;     /* sets of older reigns are refused */
    struct node_id answer_to; /* once the set is written down; zero = nobody */
    uint64_t ask_at_ms;       /* for an offer */

    struct settings_lead lead;
    struct settings_request *requests, **requests_tail;
    struct settings_outgoing *out, **out_tail;
    size_t out_count;
};

/* settings_agreement.c */
/* From now on the node refuses sets of older reigns. False: it refuses this one already. */
bool settings_hear_reign(struct settings_agreement *agreement, uint64_t reign);
struct settings_wire settings_wire_begin(const struct settings_agreement *agreement,
                                         enum settings_kind kind);
/* False without memory: as if it had been lost on the way. */
bool settings_wire_pack(const struct node_id *to, const struct settings_wire *wire,
                        struct settings_message *out);
void settings_send(struct settings_agreement *agreement, const struct node_id *to,
                   const struct settings_wire *wire);
/* Makes this the node's newest set. Takes over the reference. */
void settings_adopt(struct settings_agreement *agreement, const struct settings *settings);

/* settings_lead.c */
void settings_lead_init(struct settings_lead *lead);
void settings_lead_deinit(struct settings_lead *lead);
/* The node has installed agreement->view. `before`: the view before, or NULL. */
void settings_lead_install(struct settings_agreement *agreement, const struct view *before);
/* This node no longer leads. */
void settings_lead_end(struct settings_agreement *agreement);
void settings_lead_step(struct settings_agreement *agreement);
void settings_lead_state(struct settings_agreement *agreement, const struct settings_wire *wire);
/* Queues a requested change. */
void settings_lead_order(struct settings_agreement *agreement, const struct settings_wire *wire);
/* Drops a queued change; false: it is not queued, or was made. */
bool settings_lead_withdraw(struct settings_agreement *agreement, uint64_t id);
/* The next message for a member that lacks something. */
bool settings_lead_take(struct settings_agreement *agreement, struct settings_message *out);

/* settings_request.c */
void settings_requests_deinit(struct settings_agreement *agreement);
/* Asks the present leader for the changes that have no outcome yet. */
void settings_requests_step(struct settings_agreement *agreement);
/* The leader may have changed: ask it at once. */
void settings_requests_again(struct settings_agreement *agreement);
void settings_requests_resolve(struct settings_agreement *agreement, uint64_t id,
                               enum settings_outcome outcome);

#endif
