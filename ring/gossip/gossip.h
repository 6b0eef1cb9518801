/*
 * Gossip: detects which nodes are alive. SWIM (Das, Gupta, Motivala 2002) with Lifeguard (Dadgar,
 * Phillips, Currey 2018). It does no I/O: datagrams and the time go in, datagrams and events come
 * out. It has no socket, clock or thread. One owner (the node's control thread, or the simulator).
 *
 * It decides nothing about ownership. What it says about a member is a hint to the agreement, which
 * alone changes the view.
 */
#ifndef TORC_RING_GOSSIP_H
#define TORC_RING_GOSSIP_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "ring/node_id.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Bytes; a datagram has room for this node's update and one of another member. */
#define GOSSIP_META_SIZE_MAX 420

/* Where datagrams go: IPv6, or IPv4 mapped into it (::ffff:a.b.c.d). The port is in host byte
 * order. */
struct gossip_address {
    uint8_t ip[16];
    uint16_t port;
};

enum gossip_status {
    GOSSIP_ALIVE = 1,
    GOSSIP_SUSPECT = 2,
    GOSSIP_DEAD = 3,
    GOSSIP_LEFT = 4, /* it said that it was leaving */
};

/* What a node says about its load in each of its messages. */
struct gossip_load {
    uint64_t key_count;
    uint64_t memory_bytes;
    uint32_t operations_per_second;
};

struct gossip_member {
    struct node_id id;
    uint64_t incarnation; /* of the process: grows at each start */
    uint32_t refutation;  /* grows when the member denies a suspicion; ordered after incarnation */
    struct gossip_address address;
    enum gossip_status status;
    uint64_t epoch;       /* newest view epoch it was heard to know */
    uint64_t heard_ms;    /* when a message of its own last arrived here; 0 = never */
    uint64_t answered_ms; /* the newest call that it answered was first sent then; 0 = none: see
                             gossip_call */
    struct gossip_load load;
    struct bytes meta; /* opaque to gossip: what the node says of itself (ports, zone, weight);
                          borrowed until the member changes */
    bool outdated;     /* address and meta are those of an earlier incarnation */
};

struct gossip_options {
    struct node_id self;
    uint64_t incarnation;
    struct gossip_address address; /* as others reach it */
    uint64_t cluster_tag;          /* messages with another tag are refused and counted */
    struct bytes meta;             /* copied */
    uint64_t seed;                 /* of random choices */
    uint32_t period_ms;            /* between probes; 0 = 500 */
    uint32_t probe_timeout_ms;     /* without an ack, helpers are asked; 0 = 200 */
    uint32_t dead_forget_ms; /* then a member that is dead or has left is forgotten; 0 = 60 000 */
};

enum gossip_event_kind {
    GOSSIP_EVENT_JOINED, /* heard of for the first time, or alive again */
    GOSSIP_EVENT_SUSPECT,
    GOSSIP_EVENT_DEAD,
    GOSSIP_EVENT_LEFT,
    GOSSIP_EVENT_UPDATED, /* meta, address or incarnation changed, or a suspicion was withdrawn */
    GOSSIP_EVENT_EPOCH,   /* it knows a newer epoch than this node: fetch the view from it. Once for
                             each member and epoch */
};

struct gossip_event {
    enum gossip_event_kind kind;
    struct node_id id;
};

struct gossip_datagram {
    struct gossip_address to;
    size_t size;
    uint8_t data[1400];
};

struct gossip_counters {
    uint64_t received, sent, bytes_received, bytes_sent;
    uint64_t refused_corrupt, refused_version, refused_cluster;
    uint64_t suspicions, refutations, deaths;
};

struct gossip;

/* NULL without memory. Every `now_ms` is of one monotonic clock, which may start anywhere. */
struct gossip *gossip_create(const struct gossip_options *options, uint64_t now_ms);
void gossip_destroy(struct gossip *gossip);

/*
 * Adds a member that the caller knows from elsewhere (a seed, the view), so that it is probed.
 * Gossip reports JOINED, and tells other members about it, only when it has heard of the member
 * itself. An unknown incarnation may be 0 and an unknown meta empty; gossip then learns them from
 * the member. The call has no effect if the member is known at that incarnation or a newer one, or
 * is this node. But a member that was only introduced gets the new address.
 *
 * Call it from time to time for every member that should be there, because gossip forgets a member
 * that was dead for dead_forget_ms. 0, TORC_ENOMEM, TORC_EINVAL (port 0), TORC_ETOOBIG (meta too
 * long, or NODES_MAX members).
 */
int gossip_introduce(struct gossip *gossip, const struct node_id *id, uint64_t incarnation,
                     const struct gossip_address *address, struct bytes meta,
                     uint64_t now_ms) TORC_MUST_USE;

/* Handles a datagram that came from the address `from`. 0, or why it was refused: TORC_ECORRUPT,
 * TORC_EVERSION, TORC_EINVAL (another cluster). A refused datagram changes nothing but counters. */
int gossip_receive(struct gossip *gossip, const struct gossip_address *from, struct bytes data,
                   uint64_t now_ms);
/* Does what is due. Call it at gossip_next_ms or earlier. If a call comes later than that by more
 * than the probe timeout, gossip assumes that this process was stopped, and suspects no member for
 * its silence. */
void gossip_tick(struct gossip *gossip, uint64_t now_ms);
uint64_t gossip_next_ms(const struct gossip *gossip);

/* Take the next datagram to send, and the next event to act on. False: there is none. */
bool gossip_take_datagram(struct gossip *gossip, struct gossip_datagram *out);
bool gossip_take_event(struct gossip *gossip, struct gossip_event *out);

/* The two sides of an exchange of full states, over a reliable connection: both encode theirs, and
 * both merge the other's. To be done at the start, and then from time to time with a random member.
 * Out of memory shows in out->failed. */
void gossip_encode_state(struct gossip *gossip, struct buf *out);
/* Errors as of gossip_receive; then nothing was merged. */
int gossip_merge_state(struct gossip *gossip, struct bytes state, uint64_t now_ms) TORC_MUST_USE;

/* Set what this node says about itself from now on. The meta is copied: 0, TORC_ETOOBIG,
 * TORC_ENOMEM. */
int gossip_set_meta(struct gossip *gossip, struct bytes meta) TORC_MUST_USE;
void gossip_set_address(struct gossip *gossip, const struct gossip_address *address);
void gossip_set_epoch(struct gossip *gossip, uint64_t epoch);
void gossip_set_load(struct gossip *gossip, const struct gossip_load *load);
/* Queues datagrams that tell several members that this node is leaving. Take and send them, then
 * call gossip_destroy. After this call gossip answers nothing. */
void gossip_leave(struct gossip *gossip, uint64_t now_ms);

/* Pings a member out of turn, to learn whether it is still alive after `since_ms`: then its
 * answered_ms is not below that. Call again until it is; the ping is repeated now and then. Has no
 * effect if the member is unknown. */
void gossip_call(struct gossip *gossip, const struct node_id *id, uint64_t since_ms,
                 uint64_t now_ms);

/* Pings whichever node has that address, in the name of the member `id`, which gossip need not
 * know. The ping carries no rumours, and a missing answer accuses nobody. */
void gossip_ping(struct gossip *gossip, const struct node_id *id,
                 const struct gossip_address *address, uint64_t now_ms);
/* For a member that was removed from the cluster. Unless it is known to be alive, it now counts as
 * having left, so gossip pings it no more. If it still runs, it gets answers as before. */
void gossip_give_up(struct gossip *gossip, const struct node_id *id, uint64_t now_ms);

/* The members, this node included. An index is 0 .. count - 1, in no stable order. Members are
 * borrowed until the next call that is not const. gossip_find returns NULL if the id is unknown. */
size_t gossip_member_count(const struct gossip *gossip);
const struct gossip_member *gossip_member_at(const struct gossip *gossip, size_t index);
const struct gossip_member *gossip_find(const struct gossip *gossip, const struct node_id *id);
const struct gossip_counters *gossip_counters(const struct gossip *gossip);

#endif
