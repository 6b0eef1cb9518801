/*
 * The members that gossip knows, and the queue of rumours to pass on. The queue holds members, not
 * messages: what is sent is what the table says about the member at that moment. So newer news
 * replaces older, and the queue never gets longer than the table.
 *
 *   peers[]     every member, this node included, in probe order; shuffled after each round
 *   slots[]     hash table on the id, with open addressing, at most half full
 *   buckets[n]  members whose rumour was sent n times; the lowest n is sent first
 *   suspects    members under suspicion
 *   gone        members that are dead or have left, longest gone first
 */
#ifndef TORC_RING_GOSSIP_MEMBERS_H
#define TORC_RING_GOSSIP_MEMBERS_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "base/limits.h"
#include "base/prng.h"
#include "ring/gossip/gossip.h"
#include "ring/gossip/gossip_suspicion.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>

/* Each member sends a rumour LAMBDA x log2(members + 1) times (SWIM, section 4.1). */
#define GOSSIP_TRANSMITS_LAMBDA 2
#define GOSSIP_TRANSMITS_MIN 4
#define GOSSIP_TRANSMITS_MAX 32

struct gossip_peer {
    struct gossip_member member; /* what callers see; its meta points to `meta` */
    char *meta;                  /* owned; NULL when empty */
    uint32_t index;              /* in peers[] */
    bool provisional; /* known from outside gossip only: no alive update of it was heard yet */
    bool introduced;  /* it has acknowledged a ping that carried this node's alive update */
    bool wanted;      /* it has newer news about itself than we know: ask for its alive update */
    bool in_full;     /* the rumour to pass on about it has address and meta */
    int64_t details;  /* refutation at which the address and meta held were set; -1 = unknown */
    int64_t details_newest;               /* the highest such refutation heard of */
    uint64_t epoch_told;                  /* newest epoch that an event was made about */
    uint32_t call_sequence;               /* of the last call: see gossip_call */
    uint64_t called_ms;                   /* when it was first sent; 0 = none was */
    uint64_t call_again_ms;               /* when to repeat it */
    uint64_t gone_ms;                     /* when it died or left */
    struct gossip_suspicion *suspicion;   /* owned; exactly while it is suspect */
    TAILQ_ENTRY(gossip_peer) status_link; /* in suspects or gone */
    bool queued;                          /* its rumour is in a bucket */
    uint8_t transmits;                    /* which bucket */
    TAILQ_ENTRY(gossip_peer) queue_link;
};

TAILQ_HEAD(gossip_peer_list, gossip_peer);

struct gossip_members {
    struct gossip_peer **peers;
    size_t count;
    size_t capacity;
    size_t cursor; /* the next to probe; those before it were probed in this round */
    struct gossip_peer **slots;
    size_t slot_count; /* power of two */
    uint64_t hash_seed;
    size_t live_count; /* alive or suspect, this node included */
    struct gossip_peer_list suspects;
    struct gossip_peer_list gone;
    struct gossip_peer_list buckets[GOSSIP_TRANSMITS_MAX];
    size_t queued_count;
};

void gossip_members_init(struct gossip_members *members, uint64_t hash_seed);
void gossip_members_deinit(struct gossip_members *members);

/* NULL if the id is unknown. */
struct gossip_peer *gossip_members_find(const struct gossip_members *members,
                                        const struct node_id *id);
/* Adds an alive member, whose id must be new, at a random place in the rest of the round. If the
 * table is full it drops a member that is dead or has left. 0, TORC_ENOMEM, TORC_ETOOBIG (full). */
int gossip_members_add(struct gossip_members *members, const struct node_id *id, struct prng *prng,
                       struct gossip_peer **out) TORC_MUST_USE;
/* Removes a member and frees it. */
void gossip_members_remove(struct gossip_members *members, struct gossip_peer *peer);

/* Copies the meta: GOSSIP_META_SIZE_MAX bytes at most. 0, or TORC_ENOMEM (the old one stays). */
int gossip_peer_set_meta(struct gossip_peer *peer, struct bytes meta) TORC_MUST_USE;
/* Sets the status to alive, dead or left, and ends a suspicion. */
void gossip_members_set_status(struct gossip_members *members, struct gossip_peer *peer,
                               enum gossip_status status, uint64_t now_ms);
/* Begins a suspicion, or begins it anew. 0, or TORC_ENOMEM (nothing changed). */
int gossip_members_suspect(struct gossip_members *members, struct gossip_peer *peer,
                           const struct node_id *accuser, uint32_t period_ms,
                           uint64_t now_ms) TORC_MUST_USE;

/* Returns the next member to probe: alive or suspect, and not `self`. After the last one it
 * shuffles the members and begins a new round. NULL if there is none. */
struct gossip_peer *gossip_members_next(struct gossip_members *members,
                                        const struct gossip_peer *self, struct prng *prng);

/* Queues the rumour about a member as if it had been sent `transmits` times already. If it is
 * queued, it moves. */
void gossip_queue_put(struct gossip_members *members, struct gossip_peer *peer, unsigned transmits);
void gossip_queue_remove(struct gossip_members *members, struct gossip_peer *peer);
/* Returns how many times a rumour is sent with the present number of members. */
unsigned gossip_queue_limit(const struct gossip_members *members);
/* Notes that the rumour was sent once more; it leaves the queue at the limit. */
void gossip_queue_sent(struct gossip_members *members, struct gossip_peer *peer);

#endif
