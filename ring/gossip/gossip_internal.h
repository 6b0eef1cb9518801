/*
 * The inside of gossip: its struct, and the functions that its files share. Only ring/gossip/ and
 * tests may include this header.
 *
 *   gossip.c         creation, the public functions, receipt of datagrams
 *   gossip_probe.c   probing: ping, ping-request through helpers, relays, timers
 *   gossip_rumour.c  what a rumour changes; suspicion, death, refutation
 *   gossip_send.c    composing datagrams within their size and the byte budget; the two queues out
 *   gossip_state.c   the exchange of full states
 */
#ifndef TORC_RING_GOSSIP_INTERNAL_H
#define TORC_RING_GOSSIP_INTERNAL_H

#include "ring/gossip/gossip.h"
#include "ring/gossip/gossip_members.h"
#include "ring/gossip/gossip_message.h"

#define GOSSIP_HELPERS 3         /* members that ping one that did not answer (SWIM's k) */
#define GOSSIP_HEALTH_MAX 8      /* Lifeguard's S */
#define GOSSIP_RELAYS_MAX 64     /* pings under way for other members */
#define GOSSIP_NUDGE_PROBES 8    /* after so many probes, a dead member is pinged as well */
#define GOSSIP_PUSHES 2          /* datagrams with rumours alone in a period, while there are any */
#define GOSSIP_CALLS 6           /* last calls in a period, to however many suspects */
#define GOSSIP_FAREWELLS 8       /* members that a leaving node tells so itself */
#define GOSSIP_MERGE_TRANSMITS 2 /* times that news from a full state is passed on */
/* Bytes of updates in a message that is neither a probe nor its ack. Enough to tell a suspect that
 * it is suspected. */
#define GOSSIP_SIDE_UPDATES_SIZE 160

/* What one node may send in a second, IPv4 and UDP headers included. As much arrives, so both
 * directions together stay under 25 000. When it is spent, rumours wait; probes never do. */
#define GOSSIP_BUDGET_BYTES_PER_SECOND 9500
#define GOSSIP_BUDGET_BURST 5000
#define GOSSIP_PACKET_OVERHEAD 28
#define GOSSIP_OUTBOX_MAX 256
#define GOSSIP_EVENTS_MAX 16384

/* The probe of this period. */
struct gossip_probe {
    bool active;   /* sent and not acknowledged */
    bool indirect; /* helpers were asked */
    bool told;     /* the ping carried this node's alive update */
    struct node_id target;
    uint32_t sequence;
    uint64_t indirect_ms; /* when to ask helpers */
    unsigned helpers;     /* how many were asked */
    unsigned nacks;       /* how many of them sent a nack */
};

/* A ping that this node sends for another member, the requester. */
struct gossip_relay {
    bool settled;  /* acknowledged, or its nack was sent */
    bool answered; /* acknowledged */
    struct node_id target;
    uint32_t sequence;           /* of this node's ping */
    uint32_t requester_sequence; /* of the ping-request */
    struct gossip_address requester;
    uint64_t nack_ms;   /* when to send the nack */
    uint64_t expire_ms; /* when to forget it */
};

struct gossip {
    /* Fixed at creation. */
    uint64_t cluster_tag;
    uint32_t period_ms, probe_timeout_ms, dead_forget_ms;

    struct prng prng;
    struct gossip_members members;
    struct gossip_peer *self;
    struct buf scratch; /* the datagram that is being encoded */
    bool leaving;

    /* gossip_probe.c */
    uint32_t sequence;
    unsigned health;
    unsigned probes_to_nudge; /* until a dead member is pinged */
    unsigned calls_left;      /* last calls, in this period */
    struct gossip_probe probe;
    uint64_t probe_ms;                             /* end of this period */
    uint64_t push_ms;                              /* when to send rumours next */
    uint64_t sweep_ms;                             /* when to look at the suspects next */
    struct gossip_relay relays[GOSSIP_RELAYS_MAX]; /* ring, in order of time */
    size_t relay_head, relay_count;

    /* gossip_rumour.c: about the message being handled */
    bool slandered; /* it says that this node is suspect, dead or gone */
    bool refuted;   /* and this node has denied it, with a new refutation */

    /* gossip_send.c */
    int64_t budget_bytes;
    uint64_t budget_ms;
    struct gossip_datagram *outbox; /* ring */
    size_t outbox_head, outbox_count, outbox_capacity;
    struct gossip_event *events; /* ring */
    size_t event_head, event_count, event_capacity;

    struct gossip_counters counters;
};

/* gossip_send.c */

/* A message to send; gossip_send chooses its updates. */
struct gossip_outgoing {
    enum gossip_type type;
    uint8_t flags;
    uint32_t sequence;
    struct node_id subject;
    struct gossip_address to;
    struct gossip_peer *recipient; /* NULL when unknown */
    bool own;                      /* carries this node's alive update, whatever the budget */
    bool filler;                   /* without rumours it carries a random member's update */
    bool bare;                     /* it carries no updates at all */
    size_t updates_size;           /* bytes for updates; 0 = as many as the datagram holds */
};
void gossip_send(struct gossip *gossip, const struct gossip_outgoing *outgoing, uint64_t now_ms);
/* Sends a message with updates alone. */
void gossip_send_update(struct gossip *gossip, const struct gossip_address *to,
                        struct gossip_peer *recipient, bool own, uint64_t now_ms);
/* Returns what this node says about itself at the head of a message. */
struct gossip_sender gossip_self_sender(const struct gossip *gossip);
/* Queues an event for the caller of gossip. */
void gossip_emit(struct gossip *gossip, enum gossip_event_kind kind, const struct node_id *id);

/* gossip_rumour.c */
/* Applies one update. `transmits_left`: how many times news is passed on; 0 = as often as any
 * rumour. */
void gossip_apply(struct gossip *gossip, const struct gossip_update *update,
                  unsigned transmits_left, uint64_t now_ms);
/* Suspects a member; if it is suspected already, adds the accuser. */
void gossip_accuse(struct gossip *gossip, struct gossip_peer *peer, const struct node_id *accuser,
                   uint64_t now_ms);
/* Declares suspects dead whose time is over, and forgets members that are long gone. */
void gossip_sweep_members(struct gossip *gossip, uint64_t now_ms);
/* Takes in the head of a message. Returns the sender, or NULL if it is not a member. */
struct gossip_peer *gossip_heed_sender(struct gossip *gossip, const struct gossip_sender *sender,
                                       uint64_t now_ms);
/* Returns the update that says what the table says about a member; with address and meta if they
 * are known and `full` is set. */
struct gossip_update gossip_update_of(const struct gossip_peer *peer, bool full);

/* gossip_probe.c */
void gossip_probe_init(struct gossip *gossip, uint64_t now_ms);
void gossip_handle_ack(struct gossip *gossip, const struct gossip_message *message,
                       struct gossip_peer *sender, uint64_t now_ms);
void gossip_handle_nack(struct gossip *gossip, const struct gossip_message *message);
void gossip_handle_ping_request(struct gossip *gossip, const struct gossip_address *from,
                                const struct gossip_message *message, uint64_t now_ms);
/* Adds to the local health multiplier, within 0 .. GOSSIP_HEALTH_MAX. */
void gossip_health_change(struct gossip *gossip, int delta);

#endif
