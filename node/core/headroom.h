/*
 * Makes room under --memory for temporary copies of large values: replies, arguments being stored,
 * effects, Lua strings. Code that is about to make such a copy reserves memory in the ledger, and
 * waits until eviction and compaction have freed it. The measure is the resident size, so earlier
 * copies count too.
 *
 * If no room can be made, a request that can fail as a whole is refused. Plain reads, and effects
 * at a replica, make their copies anyway; other nodes then evict too if they must (see
 * memory/replica_room.h). Such a read first waits until earlier replies have been sent.
 */
#ifndef TORC_NODE_CORE_HEADROOM_H
#define TORC_NODE_CORE_HEADROOM_H

#include "base/attributes.h"
#include "node/core/ledger.h"

#include <stdbool.h>
#include <stdint.h>

struct call;
struct node;
struct worker;

#define HEADROOM_ERROR                                                                             \
    "OOM command not allowed when used memory > 'maxmemory': there is no room for the copies of "  \
    "its values"

/* State of waiting until clients have read their replies. Zeroed = not waiting. */
struct reply_waiter {
    struct ledger_waiter waiter;
    bool starves; /* has waited long, and counts in ledger.starving */
};

/* A claim to memory for copies, by a helper thread or by a link (bus/link.h) that receives a large
 * response. Zeroed = none. */
struct headroom {
    struct reservation reservation; /* held while it is this claim's turn */
    struct ledger_waiter waiter;
    struct reply_waiter behind;
    uint64_t judged_ms; /* time waited when it last set ledger.led_ceiling */
    int64_t led;        /* node_led_memory at that time */
    bool copies;        /* it counts in ledger.copiers */
    bool granted;       /* of a link: the copy may be made */
    /* of a helper, until its task ends */
    uint64_t unasked;  /* bytes of small copies since it last asked for room */
    uint64_t asked_ms; /* when it last got an answer */
    bool can_undo;     /* a script or a transaction runs, which fails as a whole if `refused` */
    bool loads;        /* it loads data files, and makes room itself: see files/load.h */
    bool refused;
};

/* Asks the primaries to evict `lacking` bytes from the slots that this node replicates, which have
 * `copied` bytes. False: they cannot. Any thread. */
bool headroom_shrink_copies(struct node *node, int64_t copied, int64_t lacking);

/* True if replies that clients have not read have put the node under pressure. Any thread. */
bool headroom_lacks_for_replies(const struct node *node);
/* True if the waiter must go on waiting for clients to read their replies. Otherwise, or without
 * `wanted`, its wait ends. */
bool headroom_await_replies(struct node *node, struct reply_waiter *waiter, bool wanted);

/* For a link: true if the copy may be made now. Otherwise ask again soon. */
bool headroom_ask(struct node *node, struct headroom *claim, uint64_t size) TORC_MUST_USE;
/* Releases the claim, once the copies are made or no longer wanted. */
void headroom_end(struct node *node, struct headroom *claim);

/* A helper sleeps until there is room; a worker makes only small copies, and never waits. `kept`:
 * bytes that cannot be evicted meanwhile. False: there is no room, and thread->headroom.refused is
 * set. */
bool headroom_await(struct worker *thread, uint64_t size, uint64_t kept) TORC_MUST_USE;
/* As headroom_await, but only checks, and evicts nothing. For work that will ask in several
 * steps. */
bool headroom_is_possible(struct worker *helper, uint64_t size, uint64_t kept) TORC_MUST_USE;
/* For small copies that add up, on any thread. True if a copy of `size` bytes does not fit, and the
 * node is so far beyond its limit that eviction does not keep up. */
bool headroom_is_used_up(struct node *node, uint64_t size);
/* For a task that may run for long: gives up its turn if it has made no copy lately. */
void headroom_pass_turn(struct worker *helper);
/* Calls the handler. A helper first makes room for what it copies, or replies HEADROOM_ERROR. */
void headroom_call(struct call *call);
/* Call it after a write. A large value may exceed the eviction policy's whole share for new keys,
 * and would be evicted at once. So it is marked as read twice. Slot lock held. */
void headroom_protect_value(const struct call *call);

#endif
