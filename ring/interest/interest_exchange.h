/*
 * Keeps every node informed of the subscriptions at all other nodes (interest.h). So a client whose
 * SUBSCRIBE was answered misses no message that is published afterwards.
 *
 *      struct interest_sender     at the subscriber's node: sends each node the changes until it
 *                                 confirms them. SUBSCRIBE waits for all nodes that are not down.
 *      struct interest_receiver   at the publisher's node: lets it publish only once it has heard
 *                                 from all other nodes.
 *
 * A node that is down does not publish, because its lease has ended. Meanwhile other nodes may
 * answer subscriptions without waiting for it. So each message has the epoch of the sender's view.
 * A returning node waits for messages of at least the epoch in which it came back, because from
 * that epoch on the senders wait for it again.
 *
 * Pure. The caller identifies nodes by small numbers. It holds a lock, except where a function says
 * that any thread may call it.
 */
#ifndef TORC_RING_INTEREST_EXCHANGE_H
#define TORC_RING_INTEREST_EXCHANGE_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "base/limits.h"
#include "ring/interest/interest.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define INTEREST_PEERS_MAX (NODES_MAX + 1)

/* The other nodes of a view that are not down. */
struct interest_peers {
    uint64_t epoch;
    bool has[INTEREST_PEERS_MAX];
    size_t size; /* no number is larger */
};

/* ---- the listener's node ---- */

struct interest_sender {
    struct interest interest;
    struct interest_peers view;
    uint64_t term;                          /* see interest_receiver_follow_view */
    uint64_t confirmed[INTEREST_PEERS_MAX]; /* version of the interest */
    uint64_t told_epoch[INTEREST_PEERS_MAX];
};

void interest_sender_follow_view(struct interest_sender *sender, uint64_t term,
                                 const struct interest_peers *view);
/* True if the node has to be sent a message. */
bool interest_sender_owes(const struct interest_sender *sender, size_t peer);
/* Appends that message. */
void interest_sender_write(const struct interest_sender *sender, size_t peer, struct buf *out);
/* The node has answered the message of that epoch with a version. */
void interest_sender_answered(struct interest_sender *sender, size_t peer, uint64_t epoch,
                              uint64_t version);
/* All nodes that may publish know of the changes up to this version. */
uint64_t interest_sender_confirmed(const struct interest_sender *sender);

/* ---- the publisher's node ---- */

struct interest_receiver {
    _Atomic(struct heard *) heard[INTEREST_PEERS_MAX]; /* owned; NULL = never heard of */
    _Atomic uint64_t epochs[INTEREST_PEERS_MAX];       /* of its last message */
    bool awaited[INTEREST_PEERS_MAX];
    size_t size, awaited_count;
    uint64_t since_epoch;
    uint64_t term;               /* that began then */
    _Atomic uint64_t ready_term; /* all others were heard in this one; 0 = in none */
};

void interest_receiver_deinit(struct interest_receiver *receiver);
/* A term is a time in which the node was not deposed; it began with a view of `since_epoch`. Terms
 * are above 0. `view` is the present one, of at least that epoch. */
void interest_receiver_follow_view(struct interest_receiver *receiver, uint64_t term,
                                   uint64_t since_epoch, const struct interest_peers *view);
/* A message of interest_sender_write, from the run `run` of the node. *version is the answer. 0,
 * TORC_ECORRUPT, TORC_ENOMEM. */
int interest_receiver_read(struct interest_receiver *receiver, size_t peer, uint64_t run,
                           struct bytes message, uint64_t *version) TORC_MUST_USE;
/* The node is gone, and another one may get its number. */
void interest_receiver_forget(struct interest_receiver *receiver, size_t peer);
/* True if this node knows of every subscription that was answered before this term, or in it. Any
 * thread. */
static inline bool interest_receiver_is_ready(const struct interest_receiver *receiver,
                                              uint64_t term)
{
    return atomic_load_explicit(&receiver->ready_term, memory_order_acquire) == term;
}

#endif
